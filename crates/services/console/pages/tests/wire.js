// Requests that no tool sends, written as bytes.

import assert from "node:assert/strict";
import { connect } from "node:net";

const TOPIC_ALREADY_EXISTS = 36;

const int16 = (value) => Buffer.from(new Int16Array([value]).buffer).reverse();
const int32 = (value) => Buffer.from(new Int32Array([value]).buffer).reverse();
const int64 = (value) => Buffer.from(new BigInt64Array([BigInt(value)]).buffer).reverse();
const string = (text) => Buffer.concat([int16(text.length), Buffer.from(text)]);
const sized = (parts) => Buffer.concat([int32(Buffer.concat(parts).length), ...parts]);

/** Gives the response, which begins with its size. */
async function ask(address, key, version, body) {
  const [host, port] = address.split(":");
  const socket = connect(Number(port), host);
  socket.write(sized([int16(key), int16(version), int32(1), int16(-1), ...body]));
  let response = Buffer.alloc(0);
  for await (const chunk of socket) {
    response = Buffer.concat([response, chunk]);
    if (response.length >= 4 && response.length >= 4 + response.readInt32BE()) return response;
  }
  assert.fail(`${address} closed the connection`);
}

/** Creates many topics with one request. Each has one partition and one replica. Gives those that failed. */
export async function createTopics(address, names) {
  const topics = names.flatMap((name) => [string(name), int32(1), int16(1), int32(0), int32(0)]);
  const response = await ask(address, 19, 2, [int32(names.length), ...topics, int32(120_000), Buffer.of(0)]);
  // The results follow the size, the correlation id, the throttle time and their count.
  let at = 16;
  const readInt16 = () => {
    at += 2;
    return response.readInt16BE(at - 2);
  };
  const readString = () => {
    const length = Math.max(readInt16(), 0);
    at += length;
    return response.toString("utf8", at - length, at);
  };
  const results = names.map(() => ({ name: readString(), code: readInt16(), message: readString() }));
  // A broker sends the request again if the controller changes, and the topics may exist by then.
  return results.filter(({ code }) => code !== 0 && code !== TOPIC_ALREADY_EXISTS);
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
