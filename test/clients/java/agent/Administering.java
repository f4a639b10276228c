import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;

/** The operations of an admin client. */
final class Administering {
    @SuppressWarnings({"deprecation", "removal"}) // Kafka 3 lacks the replacements
    static Map<String, ?> run(Job job) throws Exception {
        var admin = Admin.create(job.settings());
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, job.topic);
        switch (job.op) {
            case "create_topic" -> admin.createTopics(List.of(new NewTopic(job.topic, job.count, (short) 3).configs(job.config))).all().get();
            case "create_partitions" -> admin.createPartitions(Map.of(job.topic, NewPartitions.increaseTo(job.count))).all().get();
            case "delete_topic" -> admin.deleteTopics(List.of(job.topic)).all().get();
            case "delete_group" -> admin.deleteConsumerGroups(List.of(job.group)).all().get();
            case "delete_records" ->
                admin.deleteRecords(Map.of(new TopicPartition(job.topic, job.partition), RecordsToDelete.beforeOffset(job.offset))).all().get();
            case "alter_config" -> admin.incrementalAlterConfigs(Map.of(topic, job.config.entrySet().stream()
                .map(e -> new AlterConfigOp(new ConfigEntry(e.getKey(), e.getValue()), AlterConfigOp.OpType.SET)).toList())).all().get();
            case "describe_topic" -> {
                return Map.of("count", admin.describeTopics(List.of(job.topic)).allTopicNames().get().get(job.topic).partitions().size());
            }
            case "describe_config" -> {
                var config = new HashMap<String, String>();
                admin.describeConfigs(List.of(topic)).all().get().get(topic).entries().forEach(e -> config.put(e.name(), e.value()));
                return Map.of("config", config);
            }
            case "list_topics" -> {
                return Map.of("names", List.copyOf(admin.listTopics().names().get()));
            }
            case "list_groups" -> {
                return Map.of("names", admin.listConsumerGroups().all().get().stream().map(g -> g.groupId()).toList());
            }
            case "describe_group" -> {
                var group = admin.describeConsumerGroups(List.of(job.group)).all().get().get(job.group);
                return Map.of("names", List.of(group.state().toString()), "count", group.members().size());
            }
            default -> throw new Agent.NoFeature();
        }
        return Map.of();
    }
}
