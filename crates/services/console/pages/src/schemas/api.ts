// The answers of the API below /subjects and /schema-registry.

export const TYPES = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" };
export type SchemaType = keyof typeof TYPES;

export interface Registry {
  is_configured: boolean;
  /** Only for a user who may create connectors. */
  url: string | null;
  /** The level of subjects without one of their own. */
  compatibility: string | null;
}

export interface SubjectRow {
  subject: string;
  /** These are of the latest version. They are null if the subject has just been deleted. */
  schema_type: SchemaType | null;
  version: number | null;
  id: number | null;
  compatibility: string | null;
}

export interface Subject {
  subject: string;
  versions: number[];
  compatibility: string;
  has_own_compatibility: boolean;
}

export interface Place {
  subject: string;
  version: number;
}

export interface Reference extends Place {
  name: string;
}

export interface VersionRow {
  version: number;
  id: number | null;
  schema_type: SchemaType | null;
  registered_at: number | null;
  references: string[];
}

export interface Version extends Place {
  id: number;
  guid: string | null;
  schema_type: SchemaType;
  schema: string;
  references: Reference[];
  referenced_by: Place[];
  registered_at: number | null;
  metadata: object | null;
  rule_set: object | null;
}

export interface Verdict {
  is_compatible: boolean;
  /** The version with which the schema conflicts. */
  version: number | null;
  reasons: { kind: string | null; description: string }[];
  /** What is risky although the registry accepts it. */
  warnings: string[];
}
