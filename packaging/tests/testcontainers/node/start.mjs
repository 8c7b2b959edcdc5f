// Starts the image in both modes of the module for Node.js, and runs a check with its address.

import { execFileSync } from "node:child_process";
import { KafkaContainer } from "@testcontainers/kafka";

const [image, kraftImage, check] = process.argv.slice(2);
for (const container of [new KafkaContainer(image), new KafkaContainer(kraftImage).withKraft()]) {
  const kafka = await container.start();
  const address = `${kafka.getHost()}:${kafka.getMappedPort(9093)}`;
  // In version 12, start() does not wait for the broker of any image. Unlike most clients, kcat does not reconnect.
  execFileSync("sh", ["-c", `until kcat -L -b ${address}; do sleep 0.1; done`], { stdio: "ignore", timeout: 90_000 });
  execFileSync(check, [address], { stdio: "inherit" });
  await kafka.stop();
}
