// Starts the image in both modes of the module for Node.js, and runs a check with its address.

import { execFileSync } from "node:child_process";
import { KafkaContainer } from "@testcontainers/kafka";

const [image, kraftImage, check] = process.argv.slice(2);
for (const container of [new KafkaContainer(image), new KafkaContainer(kraftImage).withKraft()]) {
  const kafka = await container.start();
  execFileSync(check, [`${kafka.getHost()}:${kafka.getMappedPort(9093)}`], { stdio: "inherit" });
  await kafka.stop();
}
