import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Produces a record for each {"key": ...} on stdin, with the Java client's partitioner.
 *
 * <pre>KeysSend.java HOST:PORT TOPIC</pre>
 */
public class KeysSend {
  public static void main(String[] args) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "linger.ms", 0);
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var json = new ObjectMapper();
    var text = new StringSerializer();
    try (var producer = new KafkaProducer<>(settings, text, text)) {
      for (String line : lines.lines().toList()) {
        String key = json.readTree(line).get("key").asText();
        producer.send(new ProducerRecord<>(args[1], key, "theirs")).get();
      }
    }
  }
}
