import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.grpc.Status;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.ExecutionException;

/** One put through jetcd. Prints "ok", or the code and text of its error: java PutOnce.java ENDPOINT */
public final class PutOnce {
    public static void main(String[] args) throws Exception {
        ByteSequence key = ByteSequence.from("java", StandardCharsets.UTF_8);
        try (Client client = Client.builder().endpoints("http://" + args[0]).build()) {
            client.getKVClient().put(key, key).get();
            System.out.println("ok");
        } catch (ExecutionException e) {
            Status status = Status.fromThrowable(e);
            System.out.println(status.getCode() + ": " + status.getDescription());
        }
        System.exit(0);
    }
}
