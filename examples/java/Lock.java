// Takes a lock again and again, and writes a key while it holds the lock.
//
//     java -cp 'lib/*' Lock.java http://HOST:2379,... LOCK KEY

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.PutOption;

final long TTL_S = 10;

ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
}

<T> T answer(Future<T> call) throws Exception {
    return call.get(5, TimeUnit.SECONDS);
}

void work(Client client, long lease, String name, String key) throws Exception {
    var ownKey = client.getLockClient().lock(bytes(name), lease).get(10, TimeUnit.MINUTES).getKey();
    var held = answer(client.getKVClient().get(ownKey)).getKvs();
    if (held.isEmpty()) throw new IllegalStateException("lost the lock");
    long token = held.getFirst().getCreateRevision();

    Thread.sleep(200); // the work, which sends the token to each other system

    var write = answer(client.getKVClient().txn()
        .If(new Cmp(ownKey, Cmp.Op.EQUAL, CmpTarget.createRevision(token)))
        .Then(Op.put(bytes(key), bytes("" + token), PutOption.DEFAULT))
        .commit());
    if (!write.isSucceeded()) throw new IllegalStateException("lost the lock");
    IO.println("wrote revision " + write.getHeader().getRevision() + " with token " + token);
}

void workOnce(Client client, String name, String key) throws Exception {
    var leases = client.getLeaseClient();
    long lease = answer(leases.grant(TTL_S)).getID();
    try (var timer = Executors.newSingleThreadScheduledExecutor()) {
        timer.scheduleAtFixedRate(() -> leases.keepAliveOnce(lease), TTL_S / 5, TTL_S / 5, TimeUnit.SECONDS);
        work(client, lease, name, key);
    } finally {
        leases.revoke(lease); // releases the lock; if this fails, the lease expires
    }
}

void main(String[] args) throws InterruptedException {
    var client = Client.builder().endpoints(args[0].split(",")).loadBalancerPolicy("round_robin").build();
    while (true) {
        try {
            workOnce(client, args[1], args[2]);
        } catch (Exception error) {
            System.err.println("trying again after: " + error);
        }
        Thread.sleep(1000);
    }
}
