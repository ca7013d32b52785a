import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.KeyValue;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchResponse;
import io.grpc.Status;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.zip.CRC32;

/**
 * jetcd in the gauntlet; gauntlet_history.py tells what it takes and writes.
 *
 *     java Gauntlet ENDPOINT,… NAME SEED SECONDS JOURNAL
 */
public final class Gauntlet {
    private static final long PATIENCE_MS = 60_000;
    private static final int WRITERS = 8;

    private final String name;
    private final long seed;
    private final long overNs;
    private final PrintWriter journal;
    private final Map<String, Integer> failed = new HashMap<>();
    private int calls;

    private Gauntlet(String name, long seed, double seconds, String path) throws Exception {
        this.name = name;
        this.seed = seed;
        overNs = System.nanoTime() + (long) (seconds * 1e9);
        journal = new PrintWriter(path, StandardCharsets.UTF_8);
    }

    private boolean isOver() {
        return System.nanoTime() - overNs > 0;
    }

    private synchronized void write(Object... words) {
        List<String> texts = new ArrayList<>();
        for (Object word : words) {
            texts.add(word.toString());
        }
        journal.print(String.join(" ", texts) + "\n");
    }

    private synchronized void count(String why) {
        calls++;
        if (why != null) {
            failed.merge(why.replaceAll("\\s+", " "), 1, Integer::sum);
        }
    }

    private static ByteSequence bytes(String text) {
        return ByteSequence.from(text, StandardCharsets.UTF_8);
    }

    private static String measure(ByteSequence value) {
        CRC32 crc = new CRC32();
        crc.update(value.getBytes());
        return value.size() + " " + crc.getValue();
    }

    private static ByteSequence value(Random random) {
        int[] sizes = {20, 200, 200, 3000, 3000, 40000, 100000 + random.nextInt(900000)};
        String unique = String.format("%016x", random.nextLong());
        int size = sizes[random.nextInt(sizes.length)];
        return bytes(unique.repeat(size / 16 + 1).substring(0, size));
    }

    /** An answer, or what is known of a write that has none. */
    private record Outcome<T>(T answer, String why) {}

    private <T> Outcome<T> call(CompletableFuture<T> future, long waitMs) {
        try {
            T answer = future.get(waitMs, TimeUnit.MILLISECONDS);
            count(null);
            return new Outcome<>(answer, "");
        } catch (TimeoutException e) {
            future.cancel(true);
            count(waitMs < PATIENCE_MS ? "wished" : "no answer within a minute");
            return new Outcome<>(null, "?");
        } catch (ExecutionException | InterruptedException e) {
            Status.Code code = Status.fromThrowable(e).getCode();
            count(code + ": " + e.getMessage());
            return new Outcome<>(null, switch (code) {
                case RESOURCE_EXHAUSTED, INVALID_ARGUMENT, FAILED_PRECONDITION, OUT_OF_RANGE -> "!";
                default -> "?";
            });
        }
    }

    private long put(KV kv, String key, ByteSequence value, long waitMs) {
        var outcome = call(kv.put(bytes(key), value, PutOption.DEFAULT), waitMs);
        long revision = outcome.answer == null ? 0 : outcome.answer.getHeader().getRevision();
        write("put", key, measure(value), outcome.answer == null ? outcome.why : revision);
        return revision;
    }

    private void get(KV kv, String key, long floor) {
        var outcome = call(kv.get(bytes(key)), PATIENCE_MS);
        if (outcome.answer != null) {
            List<KeyValue> kvs = outcome.answer.getKvs();
            write("get", key, outcome.answer.getHeader().getRevision(),
                    kvs.isEmpty() ? 0 : kvs.get(0).getModRevision(), floor);
        }
    }

    private void delete(KV kv, String key) {
        var outcome = call(kv.delete(bytes(key)), PATIENCE_MS);
        if (outcome.answer != null && outcome.answer.getDeleted() > 0) {
            write("del", key, outcome.answer.getHeader().getRevision());
        }
    }

    private void told(int id, String prefix, WatchResponse answer, CountDownLatch done) {
        boolean ended = false;
        for (var event : answer.getEvents()) {
            KeyValue kv = event.getKeyValue();
            String key = kv.getKey().toString(StandardCharsets.UTF_8);
            write("event", id, kv.getModRevision(), key, kv.getVersion(), measure(kv.getValue()),
                    event.getPrevKV().getModRevision());
            ended |= key.equals(prefix + "end");
        }
        write("told", id, answer.getHeader().getRevision());
        if (ended) {
            write("done", id);
            done.countDown();
        }
    }

    /** Watches a writer's keys from the first revision on; the latch opens when its end was seen. */
    private CountDownLatch watch(Client client, int id, String prefix) {
        boolean previous = id % 2 == 0;
        CountDownLatch done = new CountDownLatch(1);
        write("watch", id, 1, prefix, prefix.substring(0, prefix.length() - 1) + "0", previous);
        WatchOption option = WatchOption.builder().isPrefix(true).withRevision(1).withPrevKV(previous)
                .withProgressNotify(true).build();
        client.getWatchClient().watch(bytes(prefix), option, Watch.listener(
                answer -> told(id, prefix, answer, done),
                error -> {
                    write("cut", id, error.getMessage());
                    done.countDown();
                }));
        return done;
    }

    private void writer(Client client, int number) {
        Random random = new Random(seed * 1000 + number);
        String prefix = name + "/w" + number + "/";
        CountDownLatch done = watch(client, number, prefix);
        KV kv = client.getKVClient();
        try {
            for (int made = 0; !isOver(); made++) {
                String key = prefix + made;
                get(kv, key, put(kv, key, value(random), PATIENCE_MS));
                if (made % 2 == 0) {
                    put(kv, key + "/hasty", value(random), random.nextInt(20));
                }
                if (made % 3 == 0) {
                    delete(kv, key);
                }
                Thread.sleep(random.nextInt(20));
            }
            put(kv, prefix + "end", bytes("the end"), PATIENCE_MS);
            if (!done.await(PATIENCE_MS, TimeUnit.MILLISECONDS)) {
                write("late", number);
            }
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Many want one lock, and half of them lose patience and leave with their lease. */
    private void contender(Client client, int number) {
        Random random = new Random(seed * 2000 + number);
        while (!isOver()) {
            var lease = call(client.getLeaseClient().grant(60), PATIENCE_MS).answer;
            if (lease == null) {
                continue;
            }
            long waitMs = number % 2 == 0 ? random.nextInt(50) : PATIENCE_MS;
            var held = call(client.getLockClient().lock(bytes(name + "-lock"), lease.getID()), waitMs).answer;
            if (held != null) {
                call(client.getLockClient().unlock(held.getKey()), PATIENCE_MS);
            }
            call(client.getLeaseClient().revoke(lease.getID()), PATIENCE_MS);
        }
    }

    private void run(String[] endpoints) throws Exception {
        try (Client one = Client.builder().endpoints(endpoints).maxInboundMessageSize(Integer.MAX_VALUE).build();
                Client two = Client.builder().endpoints(endpoints).maxInboundMessageSize(Integer.MAX_VALUE).build()) {
            List<Thread> threads = new ArrayList<>();
            for (int i = 0; i < WRITERS; i++) {
                int number = i;
                threads.add(new Thread(() -> writer(number % 2 == 0 ? one : two, number)));
                threads.add(new Thread(() -> contender(number % 2 == 0 ? two : one, number)));
            }
            threads.forEach(Thread::start);
            for (Thread thread : threads) {
                thread.join();
            }
        }
        failed.forEach((why, count) -> write("failed", count, why));
        write("calls", calls);
        journal.close();
    }

    public static void main(String[] args) throws Exception {
        String[] endpoints = args[0].split(",");
        for (int i = 0; i < endpoints.length; i++) {
            endpoints[i] = "http://" + endpoints[i];
        }
        new Gauntlet(args[1], Long.parseLong(args[2]), Double.parseDouble(args[3]), args[4]).run(endpoints);
        System.exit(0);
    }
}
