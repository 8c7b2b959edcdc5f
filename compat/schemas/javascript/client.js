// Confluent's JavaScript client and serializers, unchanged: reads the records of Python, and then its own.
const assert = require("node:assert");
const sr = require("@confluentinc/schemaregistry");
const { create } = require("@bufbuild/protobuf");
const { ApiSchema } = require("@bufbuild/protobuf/wkt");

const client = () => new sr.SchemaRegistryClient({ baseURLs: [process.argv[2]] });
const read = (Deserializer, topic, bytes) => new Deserializer(client(), sr.SerdeType.VALUE, {}).deserialize(topic, bytes);
const plain = (value) => JSON.parse(JSON.stringify(value));

async function main() {
  const python = JSON.parse(require("node:fs").readFileSync(0, "utf8"));
  const fromPython = (Deserializer, topic) => read(Deserializer, topic, Buffer.from(python[topic], "hex"));
  const tea = { item: "green tea" };
  for (const [name, Serializer, Deserializer] of [
    ["avro", sr.AvroSerializer, sr.AvroDeserializer],
    ["json", sr.JsonSerializer, sr.JsonDeserializer],
  ]) {
    assert.deepStrictEqual(plain(await fromPython(Deserializer, name)), tea);
    assert.deepStrictEqual(plain(await fromPython(Deserializer, `${name}-cart`)), { order: tea });
    const bytes = await new Serializer(client(), sr.SerdeType.VALUE, { useLatestVersion: true }).serialize(name, tea);
    assert.deepStrictEqual(plain(await read(Deserializer, name, bytes)), tea);
  }
  const order = await fromPython(sr.ProtobufDeserializer, "protobuf");
  assert.deepStrictEqual([order.item, order.lines.a.price.units], ["green tea", 3n]);
  const serializer = new sr.ProtobufSerializer(client(), sr.SerdeType.VALUE, { autoRegisterSchemas: true });
  serializer.registry.add(ApiSchema);
  const bytes = await serializer.serialize("js-protobuf", create(ApiSchema, { name: "green tea" }));
  assert.strictEqual((await read(sr.ProtobufDeserializer, "js-protobuf", bytes)).name, "green tea");
  const id = await client().register("js", { schema: '"long"' });
  assert.strictEqual(await client().getId("js", { schema: '{"type":"long"}' }), id);
  assert.strictEqual(await client().testSubjectCompatibility("js", { schema: '"int"' }), false);
  console.log("JavaScript: the client and the serializers work");
}

main();
