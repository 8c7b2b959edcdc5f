// Prints assignments.tsv: what Apache Kafka's assignors make of random groups that change step by step.
//   java -cp 'KAFKA_LIBS/*' Assignments.java 40 > assignments.tsv
// Columns: step, assignor, whether all members have the same subscription, topics (name:id:partitions), members
// (id:instance id:topics), the position of each partition's owner, and the hash of all topics.
// Each step starts from the result of the step before.

import static java.util.stream.Collectors.*;

import java.lang.reflect.Proxy;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataImage;
import org.apache.kafka.coordinator.group.Utils;
import org.apache.kafka.coordinator.group.api.assignor.*;
import org.apache.kafka.coordinator.group.assignor.*;
import org.apache.kafka.coordinator.group.generated.ConsumerGroupTargetAssignmentMemberValue;
import org.apache.kafka.coordinator.group.modern.*;
import org.apache.kafka.coordinator.group.modern.consumer.ConsumerGroupMember;

public class Assignments {
    record Topic(String name, Uuid id, int partitionCount) implements CoordinatorMetadataImage.TopicMetadata {
        public List<String> partitionRacks(int partition) {
            return new ArrayList<>(List.of("west", "east").subList(0, partition % 3));
        }
    }

    final Random random;
    final List<Topic> topics = new ArrayList<>();
    final Map<String, ConsumerGroupMember> members = new TreeMap<>();
    final Map<String, Assignment> targets = new HashMap<>();
    // The assignors call only `topicMetadata`, with a name or with an id.
    final CoordinatorMetadataImage image = (CoordinatorMetadataImage) Proxy.newProxyInstance(
        getClass().getClassLoader(), new Class<?>[] {CoordinatorMetadataImage.class},
        (proxy, method, key) -> topics.stream().filter(t -> t.name.equals(key[0]) || t.id.equals(key[0])).findAny());

    Assignments(Random random) {
        this.random = random;
    }

    public static void main(String[] arguments) {
        var random = new Random(1);
        for (int count = 0; count < Integer.parseInt(arguments[0]); count++) {
            var group = new Assignments(random);
            for (int step = 0; step < 5; step++) {
                group.change(count % 2 == 0);
                group.print(step, random.nextInt(5) == 0 ? new RangeAssignor() : new UniformAssignor(), count % 2 == 0);
            }
        }
    }

    void change(boolean isHomogeneous) {
        do {
            var id = new Uuid(random.nextLong(), random.nextLong());
            var topic = new Topic("" + (char) ('a' + random.nextInt(6)), id, 1 + random.nextInt(40));
            topics.removeIf(old -> old.name.equals(topic.name));
            topics.add(topic);
        } while (random.nextBoolean());
        topics.sort(Comparator.comparing(Topic::name));
        members.keySet().removeIf(id -> random.nextInt(5) == 0);
        for (int count = random.nextInt(9); count >= 0; count--) {
            var id = Integer.toString(random.nextInt(1296), 36);
            var names = Arrays.stream("abcdef".split("")).filter(name -> isHomogeneous || random.nextBoolean()).toList();
            var instance = random.nextInt(4) == 0 ? random.nextInt(10) + id : null;
            members.put(id, new ConsumerGroupMember.Builder(id).setInstanceId(instance).setSubscribedTopicNames(names).build());
        }
        targets.keySet().retainAll(members.keySet());
    }

    Map<Uuid, Map<Integer, String>> owners() {
        Map<Uuid, Map<Integer, String>> owners = new HashMap<>();
        targets.forEach((id, target) -> target.partitions().forEach((topic, partitions) ->
            partitions.forEach(partition -> owners.computeIfAbsent(topic, key -> new TreeMap<>()).put(partition, id))));
        return owners;
    }

    // Kafka keeps a target as it reads it from its record. Barnabas writes these records sorted.
    static Assignment stored(MemberAssignment target) {
        var record = new ConsumerGroupTargetAssignmentMemberValue();
        target.partitions().forEach((topic, partitions) -> record.topicPartitions().add(
            new ConsumerGroupTargetAssignmentMemberValue.TopicPartition()
                .setTopicId(topic).setPartitions(partitions.stream().sorted().toList())));
        record.topicPartitions().sort(Comparator.comparing(t -> t.topicId().getMostSignificantBits(), Long::compareUnsigned));
        return Assignment.fromRecord(record);
    }

    void print(int step, PartitionAssignor assignor, boolean isHomogeneous) {
        var result = new TargetAssignmentBuilder.ConsumerTargetAssignmentBuilder("g", step, assignor)
            .withTime(Time.SYSTEM).withMembers(members).withMetadataImage(image)
            .withSubscriptionType(isHomogeneous ? SubscriptionType.HOMOGENEOUS : SubscriptionType.HETEROGENEOUS)
            .withTargetAssignment(targets).withInvertedTargetAssignment(owners()).build();
        targets.clear();
        result.targetAssignment().forEach((id, target) -> targets.put(id, stored(target)));
        var ids = new ArrayList<>(members.keySet());
        var owners = owners();
        System.out.println(String.join("\t", "" + step, assignor.name(), "" + isHomogeneous,
            topics.stream().map(t -> t.name + ":" + t.id + ":" + t.partitionCount).collect(joining(" ")),
            members.values().stream().map(m -> m.memberId() + ":" + Objects.toString(m.instanceId(), "") + ":"
                + String.join("", m.subscribedTopicNames())).collect(joining(" ")),
            topics.stream().map(t -> owners.getOrDefault(t.id, Map.of()).values().stream()
                .map(id -> "" + ids.indexOf(id)).collect(joining(","))).collect(joining(" ")),
            "" + Utils.computeGroupHash(topics.stream().collect(toMap(Topic::name, t -> Utils.computeTopicHash(t.name, image))))));
    }
}
