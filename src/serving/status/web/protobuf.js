// Reads a protobuf message without its schema. The encoding does not say whether a field holds text,
// bytes or another message, so that is a guess. Fields go by their numbers, except for those that all
// objects of Kubernetes share.
import {hex, textOf} from "./text.js";

const FIELDS_MAX = 50e3, DEPTH_MAX = 20, NUMBER_MAX = 2 ** 29 - 1;
const VARINT = 0, FIXED64 = 1, DELIMITED = 2, FIXED32 = 5;
const KUBERNETES_MAGIC = "k8s\0";

// A schema maps a number to a name, or to [name, schema] if the field is a message.
const TIME = {1: "seconds", 2: "nanos"}, PAIR = {1: "key", 2: "value"};
const METADATA = {
  1: "name", 2: "generateName", 3: "namespace", 4: "selfLink", 5: "uid", 6: "resourceVersion", 7: "generation",
  8: ["creationTimestamp", TIME], 9: ["deletionTimestamp", TIME], 10: "deletionGracePeriodSeconds",
  11: ["labels", PAIR], 12: ["annotations", PAIR],
  13: ["ownerReferences", {1: "kind", 3: "name", 4: "uid", 5: "apiVersion", 6: "controller", 7: "blockOwnerDeletion"}],
  14: "finalizers",
  17: ["managedFields", {1: "manager", 2: "operation", 3: "apiVersion", 4: ["time", TIME], 6: "fieldsType",
    7: ["fieldsV1", {1: "raw"}], 8: "subresource"}],
};
const ENVELOPE = {
  1: ["typeMeta", {1: "apiVersion", 2: "kind"}], 2: ["object", {1: ["metadata", METADATA]}],
  3: "contentEncoding", 4: "contentType",
};

const digits = bytes => Array.from(bytes, byte => hex(byte.charCodeAt(0), 2));

// Returns [number, wire type, value] for each field, or null if the bytes are no message.
function split(bytes, budget) {
  let at = 0;
  const varint = () => {
    for (let value = 0n, shift = 0n; at < bytes.length && shift < 64n; shift += 7n) {
      const byte = bytes.charCodeAt(at++);
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    return null;
  };
  const take = length => length === null || length > bytes.length - at ? null : bytes.slice(at, at += Number(length));
  const readers = {[VARINT]: varint, [FIXED64]: () => take(8), [DELIMITED]: () => take(varint()), [FIXED32]: () => take(4)};
  const fields = [];
  while (at < bytes.length) {
    const tag = varint() ?? 0n, number = Number(tag >> 3n), type = Number(tag & 7n);
    const value = readers[type]?.() ?? null;
    if (value === null || number < 1 || number > NUMBER_MAX || --budget.fields < 0) return null;
    fields.push([number, type, value]);
  }
  return fields;
}

// Many words are valid messages by chance. But a message nearly always has a control code, or begins
// with the tag of field 1, which is a line feed.
const mayBeMessage = bytes => /^\n|[\0-\x08\v\f\x0e-\x1f]/.test(bytes) || textOf(bytes) === null;

function scalar(type, value) {
  if (type === VARINT) return String(BigInt.asIntN(64, value));
  if (type !== DELIMITED) return `0x${digits(value).reverse().join("")}`;
  const text = textOf(value);
  return text === null ? `<${digits(value).join(" ")}>` : JSON.stringify(text);
}

function rowsOf(bytes, schema, parents, budget) {
  return split(bytes, budget)?.flatMap(([number, type, value]) => {
    const [name, inner] = [schema[number]].flat(), path = [...parents, name ?? number];
    const opens = type === DELIMITED && path.length < DEPTH_MAX && (name ? inner : mayBeMessage(value));
    const children = opens && rowsOf(value, inner ?? {}, path, budget);
    return children ? [{path}, ...children] : [{path, value: scalar(type, value)}];
  }) ?? null;
}

// Returns {path, value} for each field, depth first; a message has no value. Null if the bytes do not
// look like protobuf.
export function protobufFields(bytes) {
  const budget = {fields: FIELDS_MAX};
  if (bytes.startsWith(KUBERNETES_MAGIC) && bytes !== KUBERNETES_MAGIC) {
    return rowsOf(bytes.slice(KUBERNETES_MAGIC.length), ENVELOPE, [], budget);
  }
  return mayBeMessage(bytes) ? rowsOf(bytes, {}, [], budget) : null;
}
