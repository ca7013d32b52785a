// Keeps a copy of the keys below a prefix, and prints it after each change.
//
//     java -cp 'lib/*' Config.java http://HOST:2379,... PREFIX

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchEvent;
import io.etcd.jetcd.watch.WatchResponse;

Throwable follow(Client client, ByteSequence prefix) throws Exception {
    var list = client.getKVClient().get(prefix, GetOption.builder().isPrefix(true).build()).get(5, TimeUnit.SECONDS);
    var config = new TreeMap<String, String>();
    list.getKvs().forEach(kv -> config.put(kv.getKey().toString(), kv.getValue().toString()));
    IO.println(config);

    Consumer<WatchResponse> apply = response -> {
        for (var event : response.getEvents()) {
            var kv = event.getKeyValue();
            if (event.getEventType() == WatchEvent.EventType.DELETE) config.remove(kv.getKey().toString());
            else config.put(kv.getKey().toString(), kv.getValue().toString());
        }
        IO.println(config);
    };
    // If the member loses its leader, the watch ends instead of going silent.
    var options = WatchOption.builder().isPrefix(true).withRequireLeader(true)
        .withRevision(list.getHeader().getRevision() + 1).build();
    var end = new CompletableFuture<Throwable>();
    try (var _ = client.getWatchClient().watch(prefix, options, apply, end::complete, () -> end.complete(null))) {
        return end.get();
    }
}

void main(String[] args) throws InterruptedException {
    var client = Client.builder().endpoints(args[0].split(",")).loadBalancerPolicy("round_robin").build();
    var prefix = ByteSequence.from(args[1], StandardCharsets.UTF_8);
    while (true) {
        try {
            System.err.println("reading all keys again after: " + follow(client, prefix));
        } catch (Exception error) {
            System.err.println("reading all keys again after: " + error);
        }
        Thread.sleep(1000);
    }
}
