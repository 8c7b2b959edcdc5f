// Requests that no tool sends, written as bytes.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";

const int16 = (value) => Buffer.from(new Int16Array([value]).buffer).reverse();
const int32 = (value) => Buffer.from(new Int32Array([value]).buffer).reverse();
const int64 = (value) => Buffer.from(new BigInt64Array([BigInt(value)]).buffer).reverse();
const string = (text) => Buffer.concat([int16(text.length), Buffer.from(text)]);
const sized = (parts) => Buffer.concat([int32(Buffer.concat(parts).length), ...parts]);

/** Gives the first bytes of the response. */
async function ask(address, key, version, body) {
  const [host, port] = address.split(":");
  const socket = connect(Number(port), host);
  socket.write(sized([int16(key), int16(version), int32(1), int16(-1), ...body]));
  const closed = once(socket, "end").then(() => assert.fail(`${address} closed the connection`));
  const [response] = await Promise.race([once(socket, "data"), closed]);
  socket.destroy();
  return response;
}

/** Creates many topics with one request. Each has one partition and one replica. */
export function createTopics(address, names) {
  const topics = names.flatMap((name) => [string(name), int32(1), int16(1), int32(0), int32(0)]);
  return ask(address, 19, 2, [int32(names.length), ...topics, int32(120_000), Buffer.of(0)]);
}

function crc32c(bytes) {
  let sum = -1;
  for (const byte of bytes) {
    sum ^= byte;
    for (let bit = 0; bit < 8; bit++) sum = (sum >>> 1) ^ (sum & 1 ? 0x82f63b78 : 0);
  }
  return ~sum;
}

/** Writes one record to partition 0, in a transaction that no coordinator knows. Gives the error code. */
export async function produceHanging(address, topic) {
  const time = int64(Date.now() - 60_000);
  const [transactional, producer] = [int16(0x10), [int64(777_777), int16(0), int32(0)]];
  // Its length, no attributes, no deltas, no key, the value `x`, no headers.
  const record = Buffer.of(14, 0, 0, 0, 1, 2, 0x78, 0);
  const checked = Buffer.concat([transactional, int32(0), time, time, ...producer, int32(1), record]);
  const batch = [int64(0), sized([int32(-1), Buffer.of(2), int32(crc32c(checked)), checked])];
  const data = [int32(1), string(topic), int32(1), int32(0), sized(batch)];
  const response = await ask(address, 0, 3, [string("forgotten"), int16(-1), int32(60_000), ...data]);
  return response.readInt16BE(22 + topic.length);
}
