package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// jvmFlags are those of Kafka's own start script, with a heap of 1 GiB.
var jvmFlags = []string{"-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
	"-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"}

// apacheKafka is a system of three Kafka brokers that are controllers too. With acls above zero
// every link has mutual TLS, and that many ACLs are enforced.
func apacheKafka(name string, acls int, flushes bool) system {
	return system{name: name, version: kafkaVersion, brokers: fmt.Sprint(acls, " ACLs"), flushes: flushes,
		start: func(ctx context.Context, cfg *config, ps *processes) (*kafkaClient, error) {
			return startKafka(ctx, cfg, ps, 3, acls)
		}}
}

// setFlushing sets or resets flush.messages=1 for all topics, the internal ones too.
func setFlushing(ctx context.Context, d *deployment, on bool) error {
	if d.flushes == on {
		return nil
	}
	change := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: "log.flush.interval.messages"}
	if on {
		change.Op, change.Value = kadm.SetConfig, kadm.StringPtr("1")
	}
	responses, err := d.client.adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})
	for _, r := range responses {
		err = errors.Join(err, r.Err)
	}
	if err != nil {
		return fmt.Errorf("change %s: %w", change.Name, err)
	}
	d.flushes = on
	return nil
}

func startKafka(ctx context.Context, cfg *config, ps *processes, brokers, acls int) (*kafkaClient, error) {
	ports, err := freePorts(3 * brokers)
	if err != nil {
		return nil, err
	}
	var addrs, voters []string
	for i := range brokers {
		addrs = append(addrs, fmt.Sprintf("127.0.0.1:%d", ports[i]))
		voters = append(voters, fmt.Sprintf("%d@127.0.0.1:%d", i+1, ports[brokers+i]))
	}
	var certs *certificates
	if acls > 0 {
		if certs, err = newCertificates(ps.dir); err != nil {
			return nil, err
		}
	}
	for i := range brokers {
		name := fmt.Sprintf("node-%d", i+1)
		listeners, err := kafkaListeners(cfg, ps, addrs[i], ports[brokers+i], ports[2*brokers+i])
		if err != nil {
			return nil, err
		}
		lines := slices.Concat(listeners, []string{
			"process.roles=broker,controller", fmt.Sprint("node.id=", i+1), "controller.quorum.voters=" + strings.Join(voters, ","),
			"controller.listener.names=CONTROLLER", "log.dirs=" + filepath.Join(ps.dir, name),
			fmt.Sprint("min.insync.replicas=", min(2, brokers)), "auto.create.topics.enable=false",
			// Retention must keep up, or a warm-up of minutes fills the disk.
			"log.retention.check.interval.ms=5000", "log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=1000",
		}, kafkaSecurity(certs, i))
		if err := spawnKafka(ctx, cfg, ps, name, lines); err != nil {
			return nil, err
		}
	}
	return connect(ctx, cfg, ps, addrs, certs, acls, 3*time.Minute)
}

// kafkaListeners gives replication a listener of its own if it is delayed.
func kafkaListeners(cfg *config, ps *processes, addr string, controllerPort, replicaPort int) ([]string, error) {
	listeners := fmt.Sprintf("listeners=BROKER://%s,CONTROLLER://127.0.0.1:%d", addr, controllerPort)
	if cfg.nodeDelay == 0 {
		return []string{listeners, "inter.broker.listener.name=BROKER"}, nil
	}
	far, err := ps.behindDelay(replicaPort, cfg.nodeDelay)
	return []string{
		fmt.Sprintf("%s,REPLICA://127.0.0.1:%d", listeners, replicaPort), "inter.broker.listener.name=REPLICA",
		fmt.Sprintf("advertised.listeners=BROKER://%s,REPLICA://%s", addr, far),
	}, err
}

func kafkaSecurity(certs *certificates, node int) []string {
	if certs == nil {
		return []string{"listener.security.protocol.map=BROKER:PLAINTEXT,REPLICA:PLAINTEXT,CONTROLLER:PLAINTEXT"}
	}
	return []string{
		"listener.security.protocol.map=BROKER:SSL,REPLICA:SSL,CONTROLLER:SSL", "ssl.client.auth=required",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + certs.nodeFiles[node], "ssl.truststore.type=PEM", "ssl.truststore.location=" + certs.caFile,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=" + adminPrincipal + ";" + nodePrincipal,
	}
}

func spawnKafka(ctx context.Context, cfg *config, ps *processes, name string, settings []string) error {
	file := filepath.Join(ps.dir, name+".properties")
	if err := os.WriteFile(file, []byte(strings.Join(settings, "\n")+"\n"), 0o644); err != nil {
		return err
	}
	classes := filepath.Join(cfg.kafkaJars, "*")
	format := exec.CommandContext(ctx, "java", "-cp", classes, "kafka.tools.StorageTool", "format", "-t", "cmFmdHNtYW4tYmVuY2gtMQ", "-c", file)
	if out, err := format.CombinedOutput(); err != nil {
		return fmt.Errorf("format Kafka's storage: %w: %s", err, out)
	}
	return ps.spawn("node", name, slices.Concat([]string{"java"}, jvmFlags, []string{"-cp", classes, "kafka.Kafka", file})...)
}

func kafkaVersion(_ context.Context, cfg *config) (string, error) {
	jars, err := filepath.Glob(filepath.Join(cfg.kafkaJars, "kafka_2.*.jar"))
	if err != nil || len(jars) == 0 {
		return "", fmt.Errorf("-kafka-jars %s has no broker: give the directory libs of a Kafka release", cfg.kafkaJars)
	}
	return strings.TrimSuffix(filepath.Base(jars[0]), ".jar"), nil
}
