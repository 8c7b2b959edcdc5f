// Three nodes of Barnabas or of Apache Kafka, and the consoles in front of them.
// Clients of the listener OPEN may do everything. Clients of LOGIN are `admin`, or `ann`, who has no rights.

import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { root } from "../scripts/bundle.js";
import { freePort, run, start, stop, until } from "./processes.js";

const CLUSTER_ID = "QmFybmFiYXMgY29uc29sZQ";
const BINARY = process.env.BARNABAS_BINARY;
const KAFKA = process.env.KAFKA_CLASS_PATH;
const JAVA = [
  ...["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", KAFKA],
  `-Dlog4j2.configurationFile=${join(root, "../../../../compat/java/log4j2.properties")}`,
];
const SETTINGS = {
  "process.roles": "broker,controller",
  "controller.listener.names": "CONTROLLER",
  "inter.broker.listener.name": "OPEN",
  "listener.security.protocol.map": "OPEN:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
  "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER",
  "listener.name.login.oauthbearer.sasl.jaas.config":
    'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="admin";',
  "listener.name.login.plain.sasl.jaas.config":
    'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="admin-secret" user_ann="ann-secret";',
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:admin;User:ANONYMOUS",
  "default.replication.factor": 3,
  "auto.create.topics.enable": false,
  "offsets.topic.num.partitions": 3,
  "transaction.state.log.num.partitions": 3,
  "group.initial.rebalance.delay.ms": 0,
  "group.streams.initial.rebalance.delay.ms": 0,
  "group.streams.heartbeat.interval.ms": 200,
  "group.streams.min.heartbeat.interval.ms": 200,
  "group.streams.num.standby.replicas": 1,
  "share.coordinator.state.topic.num.partitions": 3,
  "group.share.max.record.lock.duration.ms": 3_600_000,
  // Only then can a producer leave a hanging transaction.
  "transaction.partition.verification.enable": false,
};

export class Cluster {
  id = CLUSTER_ID;
  isKafka = KAFKA !== undefined;
  nodes = [];
  /** The bodies that the webhook of the alerts has received. */
  alerts = [];

  constructor(folder) {
    this.folder = folder;
  }

  /** Sets `url` to a console without logins: that of node 1, or one that runs alone in front of Apache Kafka. */
  async start() {
    for (const id of [1, 2, 3]) {
      const [open, login, controller, web] = await addresses(4);
      this.nodes.push({ id, open, login, controller, web });
    }
    this.bootstrap = this.nodes.map((node) => node.open).join(",");
    const alerts = await this.alertsFile("offline", this.alerts);
    await Promise.all(this.nodes.map((node) => this.#formatAndStart(node, alerts)));
    await until(
      "three brokers",
      async () => (await this.tool("kafka-broker-api-versions")).match(/\(id: /g).length === 3,
    );
    this.url = this.isKafka
      ? await this.console("open", [
          "--bootstrap-server",
          this.bootstrap,
          "--alerts",
          alerts,
          "--history-dir",
          join(this.folder, "history"),
        ])
      : await answering(`http://${this.nodes[0].web}`);
  }

  /** Writes a file of alerts with one rule. Its webhook adds each body to `received`. */
  async alertsFile(type, received) {
    const webhook = createServer(async (request, response) => {
      received.push(await text(request));
      response.end();
    });
    await once(webhook.listen(0, "127.0.0.1").unref(), "listening");
    return this.file(`alerts-${type}.properties`, {
      "interval.ms": 1000,
      "receiver.ops.type": "webhook",
      "receiver.ops.url": `http://127.0.0.1:${webhook.address().port}/`,
      "rule.down.type": type,
      "rule.down.minutes": 0,
    });
  }

  async #formatAndStart(node, alerts) {
    const folder = join(this.folder, `node-${node.id}`);
    mkdirSync(folder);
    const own = {
      "barnabas.console.listener": node.web,
      "barnabas.console.security": "OPEN",
      "barnabas.alerts.file": alerts,
      "barnabas.metrics.listener": "",
      "barnabas.shards": 1,
      // The disk of this machine may be nearly full, and scenarios rely on where their replicas are.
      "barnabas.balancer.disk.max.percent": 100,
      "barnabas.balancer.mode": "off",
    };
    node.properties = this.file(`node-${node.id}.properties`, {
      ...SETTINGS,
      ...(this.isKafka ? {} : own),
      "node.id": node.id,
      "log.dirs": folder,
      listeners: `OPEN://${node.open},LOGIN://${node.login},CONTROLLER://${node.controller}`,
      "controller.quorum.voters": this.nodes.map(({ id, controller }) => `${id}@${controller}`).join(","),
    });
    const storage = this.isKafka ? [...JAVA, "kafka.tools.StorageTool"] : [BINARY, "kafka-storage"];
    await run([...storage, "format", "-t", CLUSTER_ID, "-c", node.properties]);
    this.startNode(node.id);
  }

  startNode(id) {
    const node = this.nodes[id - 1];
    const server = this.isKafka ? [...JAVA, "kafka.Kafka"] : [BINARY, "server"];
    node.process = start([...server, node.properties], join(this.folder, `node-${id}.log`));
  }

  /** The newest warnings and errors of each node. */
  lastWarnings() {
    const ofNode = ({ id }) => {
      const lines = readFileSync(join(this.folder, `node-${id}.log`), "utf8").match(/^.*\b(WARN|ERROR)\b.*/gm) ?? [];
      return lines.slice(-2).map((line) => `node ${id}: ${line}`);
    };
    return this.nodes.flatMap(ofNode).join("\n");
  }

  /** The lines in the logs of all nodes that match. */
  logLines(pattern) {
    const lines = this.nodes.flatMap(({ id }) => readFileSync(join(this.folder, `node-${id}.log`), "utf8").split("\n"));
    return lines.filter((line) => pattern.test(line));
  }

  killNode(id) {
    return stop(this.nodes[id - 1].process);
  }

  /** Starts a cluster of one node with a console, beside this one. */
  async otherNode(name, more = {}) {
    // The node's controller takes the next port.
    const port = await until("two free ports in a row", async () => {
      const first = await freePort();
      return (await freePort()) === first + 1 && first;
    });
    const [web] = await addresses(1);
    const settings = {
      "barnabas.console.listener": web,
      "barnabas.metrics.listener": "",
      "barnabas.shards": 2,
      ...more,
    };
    const overrides = Object.entries(settings).flatMap(([key, value]) => ["--override", `${key}=${value}`]);
    const options = ["--port", `${port}`, "--data", join(this.folder, name), ...overrides];
    const process = start([BINARY, "server", ...options], join(this.folder, `${name}.log`));
    const command = (line, input) =>
      run([BINARY, ...line.split(" "), "--bootstrap-server", `127.0.0.1:${port}`], input);
    return { process, url: await answering(`http://${web}`), command };
  }

  /** Starts `barnabas console`, and gives its URL. */
  async console(name, options) {
    const [address] = await addresses(1);
    start([BINARY, "console", "--listen", address, ...options], join(this.folder, `console-${name}.log`));
    return answering(`http://${address}`);
  }

  /** Starts `barnabas schema-registry`, and gives its URL. */
  async schemaRegistry() {
    const url = `http://${(await addresses(1))[0]}`;
    start(this.#command("schema-registry", ["--override", `listeners=${url}`]), join(this.folder, "registry.log"));
    await until("the schema registry", async () => (await fetch(`${url}/subjects`)).ok);
    return url;
  }

  /** Starts a worker of Connect, and gives its URL. */
  async connect() {
    const url = `http://${(await addresses(1))[0]}`;
    const file = this.file("connect.properties", {
      "bootstrap.servers": this.bootstrap,
      listeners: url,
      "key.converter": "org.apache.kafka.connect.storage.StringConverter",
      "value.converter": "org.apache.kafka.connect.storage.StringConverter",
      "offset.storage.file.filename": join(this.folder, "connect.offsets"),
      "rest.allowed.paths": this.folder,
      "offset.flush.interval.ms": 500,
      // A failed task then stays failed while a scenario looks at it.
      "auto.restart.enable": false,
    });
    start([BINARY, "connect-standalone", file], join(this.folder, "connect.log"));
    await until("Connect", async () => (await fetch(`${url}/health`)).ok);
    return url;
  }

  /** Starts an instance of the word count with a properties file. */
  startStreamsDemo(file) {
    const command = [BINARY, "streams-demo", "word-count", "--bootstrap-server", this.bootstrap, file];
    return start(command, `${file}.log`);
  }

  /** Writes a properties file, and gives its path. */
  file(name, properties) {
    const path = join(this.folder, name);
    writeFileSync(
      path,
      Object.entries(properties)
        .map(([key, value]) => `${key}=${value}\n`)
        .join(""),
    );
    return path;
  }

  /** Runs one of Kafka's tools. `line` is split at spaces, and `more` is not. */
  tool(line, { more = [], input } = {}) {
    return run(this.#command(line, more), input);
  }

  /** Starts one of Kafka's tools, and leaves it running. */
  startTool(line, more = []) {
    return start(this.#command(line, more), join(this.folder, "tools.log"));
  }

  #command(line, more) {
    const [tool, ...rest] = line.split(" ");
    return [BINARY, tool, "--bootstrap-server", this.bootstrap, ...rest, ...more];
  }

  /** Creates a topic, and waits until each broker knows it. */
  async createTopic(name, options) {
    await this.tool(`kafka-topics --create --topic ${name} ${options}`);
    for (const node of this.nodes) {
      await until(`the topic ${name}`, () =>
        run([BINARY, "kafka-get-offsets", "--bootstrap-server", node.open, "--topic", name]),
      );
    }
  }

  /** Writes pairs of a key and a value. Neither may hold a tab or a line feed. */
  produce(topic, records) {
    const input = records.map((record) => `${record.join("\t")}\n`).join("");
    return this.tool(`kafka-console-producer --topic ${topic} --reader-property parse.key=true --timeout 0`, { input });
  }

  /** Makes a group without members that has read nothing of the topic, or of `topic:partition`. */
  async addIdleGroup(group, topic) {
    const reset = `kafka-consumer-groups --reset-offsets --topic ${topic} --to-earliest --execute`;
    await until(`the group ${group}`, async () =>
      (await this.tool(reset, { more: ["--group", group] })).includes(topic.split(":")[0]),
    );
  }
}

async function addresses(count) {
  const found = [];
  while (found.length < count) found.push(`127.0.0.1:${await freePort()}`);
  return found;
}

async function answering(url) {
  await until(`the console at ${url}`, async () => (await fetch(`${url}/ui/`)).ok);
  return url;
}
