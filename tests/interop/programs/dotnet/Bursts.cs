// Bursts of Puts with .NET's HttpClient, which its gRPC libraries use. Each burst has a new connection.
//
//     bursts.dll HOST:PORT BURSTS PUTS VALUE_BYTES
//
// Prints a line for each call that fails.
using System.Buffers.Binary;
using System.Net;
using System.Text;

var url = $"http://{args[0]}/etcdserverpb.KV/Put";
var value = new byte[int.Parse(args[3])];
for (int burst = 0; burst < int.Parse(args[1]); burst++)
{
    using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false });
    await Task.WhenAll(Enumerable.Range(0, int.Parse(args[2])).Select(n => Put(client, $"k/{burst}/{n}")));
}

byte[] Message(string key)
{
    var stream = new MemoryStream();
    var writer = new BinaryWriter(stream);
    writer.Write(new byte[5]); // gRPC's prefix
    foreach (var (tag, field) in new[] { (0x0a, Encoding.ASCII.GetBytes(key)), (0x12, value) })
    {
        writer.Write((byte)tag);
        writer.Write7BitEncodedInt(field.Length);
        writer.Write(field);
    }
    var message = stream.ToArray();
    BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(1), message.Length - 5);
    return message;
}

async Task Put(HttpClient client, string key)
{
    var request = new HttpRequestMessage(HttpMethod.Post, url)
    {
        Version = HttpVersion.Version20,
        VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        Content = new ByteArrayContent(Message(key)) { Headers = { ContentType = new("application/grpc") } },
    };
    try
    {
        using var response = await client.SendAsync(request);
        if (!response.TrailingHeaders.TryGetValues("grpc-status", out var status) || status.Single() != "0")
            Console.WriteLine($"{key}: {response.Headers.ToString().ReplaceLineEndings(" ")}");
    }
    catch (Exception error)
    {
        Console.WriteLine($"{key}: {error.GetBaseException().Message}");
    }
}
