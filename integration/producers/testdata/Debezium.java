import io.debezium.embedded.Connect;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.RecordChangeEvent;
import io.debezium.engine.format.ChangeEventFormat;
import java.net.URI;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;

/**
 * Forwards the changes of a PostgreSQL database to Kafka until it is killed.
 *
 * <pre>Debezium.java POSTGRES_URL HOST:PORT TOPIC_PREFIX [SETTING=VALUE...]</pre>
 *
 * <p>It prints "streaming" once the snapshot is read and the log is followed. A setting is one of
 * the connector's, or schemas.enable=true for the JSON converter. The server needs
 * wal_level=logical, and the tables must exist. A search_path in the URL selects their schema.
 */
public final class Debezium {
    private final JsonConverter keys = new JsonConverter();
    private final JsonConverter values = new JsonConverter();
    private final SimpleHeaderConverter headers = new SimpleHeaderConverter();
    private final Set<String> topics = new HashSet<>();
    private final Admin admin;
    private final KafkaProducer<byte[], byte[]> producer;

    private Debezium(String brokers, String schemas) {
        keys.configure(Map.of("schemas.enable", schemas), true);
        values.configure(Map.of("schemas.enable", schemas), false);
        Map<String, Object> client = Map.of("bootstrap.servers", brokers, "linger.ms", 0);
        admin = Admin.create(client);
        producer = new KafkaProducer<>(client, new ByteArraySerializer(), new ByteArraySerializer());
    }

    public static void main(String[] args) throws Exception {
        URI database = URI.create(args[0]);
        Properties settings = defaults(database, args[2]);
        for (String setting : List.of(args).subList(3, args.length)) {
            String[] pair = setting.split("=", 2);
            settings.setProperty(pair[0], pair[1]);
        }
        Debezium forwarder = new Debezium(args[1], settings.getProperty("schemas.enable", "false"));
        try (var engine = DebeziumEngine.create(ChangeEventFormat.of(Connect.class))
                .using(settings)
                .using(Debezium::exitOnFailure)
                .notifying(forwarder::forward)
                .build()) {
            Thread thread = new Thread(engine);
            thread.setDaemon(true);
            thread.start();
            awaitStreaming(database, settings);
            System.out.println("streaming");
            thread.join();
        }
        System.exit(0);
    }

    private static Properties defaults(URI database, String prefix) {
        String name = prefix.toLowerCase().replaceAll("[^a-z0-9]", "_");
        String[] login = database.getUserInfo().split(":", 2);
        Properties settings = new Properties();
        settings.setProperty("name", name);
        settings.setProperty("connector.class", "io.debezium.connector.postgresql.PostgresConnector");
        settings.setProperty("offset.storage", "org.apache.kafka.connect.storage.MemoryOffsetBackingStore");
        settings.setProperty("database.hostname", database.getHost());
        settings.setProperty("database.port", String.valueOf(database.getPort()));
        settings.setProperty("database.user", login[0]);
        settings.setProperty("database.password", login.length > 1 ? login[1] : "");
        settings.setProperty("database.dbname", database.getPath().substring(1));
        settings.setProperty("topic.prefix", prefix);
        settings.setProperty("plugin.name", "pgoutput");
        settings.setProperty("slot.name", name);
        settings.setProperty("slot.drop.on.stop", "true");
        settings.setProperty("publication.name", name);
        settings.setProperty("publication.autocreate.mode", "filtered");
        settings.setProperty("skipped.operations", "none"); // the default leaves out truncates
        settings.setProperty("poll.interval.ms", "50");
        for (String parameter : String.valueOf(database.getQuery()).split("&")) {
            if (parameter.startsWith("search_path=")) {
                settings.setProperty("schema.include.list", parameter.split("=", 2)[1]);
            }
        }
        return settings;
    }

    private static void exitOnFailure(boolean success, String message, Throwable error) {
        if (!success) {
            System.err.println(message);
            Runtime.getRuntime().halt(1);
        }
    }

    private static void awaitStreaming(URI database, Properties settings) throws SQLException, InterruptedException {
        String url = "jdbc:postgresql://" + database.getHost() + ":" + database.getPort() + database.getPath();
        String user = settings.getProperty("database.user");
        try (var connection = DriverManager.getConnection(url, user, settings.getProperty("database.password"));
                var query = connection.prepareStatement("""
                        SELECT FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid
                        WHERE slot_name = ? AND state = 'streaming'""")) {
            query.setString(1, settings.getProperty("slot.name"));
            for (int i = 0; i < 2400; i++) {
                if (query.executeQuery().next()) {
                    return;
                }
                Thread.sleep(50);
            }
        }
        exitOnFailure(false, "the connector did not start streaming within two minutes", null);
    }

    /** Writes an event as a Kafka Connect worker does with the JSON converter and its default for headers. */
    private void forward(RecordChangeEvent<SourceRecord> event) {
        SourceRecord change = event.record();
        String topic = change.topic();
        var record = new ProducerRecord<>(
                topic,
                keys.fromConnectData(topic, change.keySchema(), change.key()),
                values.fromConnectData(topic, change.valueSchema(), change.value()));
        for (var header : change.headers()) {
            record.headers().add(header.key(), headers.fromConnectHeader(topic, header.key(), header.schema(), header.value()));
        }
        try {
            create(topic);
            producer.send(record).get();
        } catch (ExecutionException | InterruptedException error) {
            throw new IllegalStateException("cannot write to " + topic, error);
        }
    }

    private void create(String topic) throws ExecutionException, InterruptedException {
        if (!topics.add(topic)) {
            return;
        }
        try {
            admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
        } catch (ExecutionException error) {
            if (!(error.getCause() instanceof TopicExistsException)) {
                throw error;
            }
        }
    }
}
