import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KV;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * jetcd with its default settings in a twin story; tests/interop/twin/actors.py describes the output.
 *
 *     java Actor.java NAME ENDPOINT,… DEADLINE GRACE
 */
public final class Actor {
    private static final long PERIOD_MS = 250;

    private static long nowMs() {
        return System.nanoTime() / 1_000_000;
    }

    public static void main(String[] args) throws Exception {
        long deadlineMs = 1000 * Long.parseLong(args[2]);
        long graceMs = 1000 * Long.parseLong(args[3]);
        ByteSequence key = ByteSequence.from("/java", StandardCharsets.UTF_8);
        KV kv = Client.builder().endpoints(args[1].split(",")).build().getKVClient();
        kv.put(key, key).get();
        kv.get(key).get();
        System.out.println("ready");
        System.in.read();

        long startMs = nowMs();
        List<CompletableFuture<?>> calls = new ArrayList<>();
        List<CompletableFuture<String>> lines = new ArrayList<>();
        for (long dueMs = 0; System.in.available() == 0; dueMs += PERIOD_MS) {
            Thread.sleep(Math.max(0, startMs + dueMs - nowMs()));
            boolean writes = lines.size() % 2 == 0;
            long beganMs = nowMs() - startMs;
            CompletableFuture<?> call = writes ? kv.put(key, key) : kv.get(key);
            calls.add(call);
            lines.add(call.orTimeout(deadlineMs, TimeUnit.MILLISECONDS).handle(
                (answer, error) -> String.format(Locale.ROOT, "call\t%s %s\t%.3f\t%.3f\t%s", args[0],
                    writes ? "put" : "get", beganMs / 1e3, (nowMs() - startMs) / 1e3,
                    error == null ? "" : error.toString().replaceAll("\\s+", " "))));
        }
        calls.forEach(call -> call.orTimeout(graceMs, TimeUnit.MILLISECONDS));
        lines.forEach(line -> System.out.println(line.join()));
        System.exit(0);
    }
}
