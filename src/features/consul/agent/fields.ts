/**
 * Every field and query parameter of Consul's service discovery API, and what this agent does with
 * it: supports it, rejects it by name, or accepts it because it cannot change the outcome. Requests
 * are parsed with these tables, and docs/consul.md is generated from them.
 */
import * as v from 'valibot'
import type { Millis } from '../../../base/machine.ts'
import { dictionary } from '../../../client/api/common-schemas.ts'
import { requestSchemas } from '../../../client/api/request-schemas.ts'
import { MAX_SERVICE_TEXT_BYTES } from '../../../reports/metadata/service-codecs.ts'
import { NANOS_PER_MS, tryParseGoDuration } from './duration.ts'

export interface SupportedField<T> {
  readonly support: 'supported'
  readonly schema: v.GenericSchema<unknown, T>
  readonly note: string
}

export type Field =
  | SupportedField<unknown>
  | { readonly support: 'harmless'; readonly note: string }
  /** Accepted only if it is empty or has one of the values in `defaults`. */
  | { readonly support: 'rejected'; readonly note: string; readonly defaults: readonly string[] }

export type FieldTable = Readonly<Record<string, Field>>

function supported<T>(schema: v.GenericSchema<unknown, T>, note = ''): SupportedField<T> {
  return { support: 'supported', schema, note }
}

function harmless(reason: string): Field {
  return { support: 'harmless', note: reason }
}

function rejected(reason: string, defaults: readonly string[] = []): Field {
  return { support: 'rejected', note: reason, defaults }
}

// ---- Value types ----

/** Node's timers overflow after 24.8 days. */
const MAX_TIMER_MS: Millis = 24 * 86_400_000
/** The characters that RFC 9110 allows in methods and header names. */
const HTTP_TOKEN_PATTERN = /^[\w!#$%&'*+.^`|~-]+$/

const integer = (min: number, max: number) =>
  v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max))
const text = (maxBytes: number) => v.pipe(v.string(), v.maxBytes(maxBytes))
const identifier = v.pipe(
  text(MAX_SERVICE_TEXT_BYTES),
  v.regex(/^[^\p{Cc}\p{Cs}]*$/u, 'must not contain control characters'),
)
const host = v.pipe(
  v.string(),
  v.transform((address) => address.replace(/^\[(.*)\]$/, '$1')),
  v.unwrap(requestSchemas.service.entries.host),
  v.check((address) => address.split(':').length !== 2, 'must not contain a port'),
)
const port = integer(0, 65_535)
const count = integer(0, 1_000_000)
const status = v.picklist(['passing', 'warning', 'critical'])
/** A JSON object whose fields another table describes. */
const nested = v.unknown()

/** A Go duration in milliseconds. Go serializes one as a number of nanoseconds. */
const duration = v.pipe(
  v.union([v.string(), v.number()]),
  v.transform((value) =>
    typeof value === 'number' ? value / NANOS_PER_MS : (tryParseGoDuration(value) ?? -1),
  ),
  v.minValue(0, 'expected a duration such as 10s'),
)
const timerDuration = v.pipe(duration, v.maxValue(MAX_TIMER_MS, 'the limit is 576h'))

const httpUrl = v.pipe(
  v.string(),
  v.check((url) => /^https?:\/\//i.test(url) && URL.canParse(url), 'expected an HTTP or HTTPS URL'),
)
const httpHeaders = dictionary(
  v.pipe(v.string(), v.regex(HTTP_TOKEN_PATTERN, 'invalid header name')),
  v.nullable(v.array(v.pipe(v.string(), v.regex(/^[\t -~\x80-\xff]*$/, 'invalid header value')))),
)

/** A boolean in the spellings that Go accepts. */
const booleanParameter = v.pipe(
  v.string(),
  v.regex(/^(1|t|true|0|f|false)$/i, 'expected true or false'),
  v.transform((value) => /^[1t]/i.test(value)),
)
/** A parameter that is true if it has no value. */
const flagParameter = v.pipe(
  v.string(),
  v.transform((value) => value || 'true'),
  booleanParameter,
)
const numberParameter = v.pipe(
  v.string(),
  v.regex(/^\d{0,20}$/, 'expected a non-negative integer'),
  v.transform(Number),
)
const durationParameter = v.pipe(
  v.string(),
  v.transform((value) => tryParseGoDuration(value || '0') ?? -1),
  v.minValue(0, 'expected a duration such as 10s'),
)

// ---- Tables ----

const NO_MESH = 'No service mesh'
const NO_TENANTS = rejected('Enterprise features; `default` is accepted', ['default'])
const TOKEN_IN_BODY = harmless("The request's token applies")
const OTHER_CHECK_TYPE = rejected('Use HTTP, TCP or TTL')
const SCRIPT_CHECK = rejected('Scripts can be set only at startup')
const NO_LEADER = harmless('Every agent answers from its gossip state')

export const SERVICE_FIELDS = {
  Name: supported(identifier),
  ID: supported(identifier),
  Address: supported(host),
  Port: supported(port),
  Tags: supported(v.array(v.string())),
  Meta: supported(dictionary(v.string(), v.nullable(v.string(), ''))),
  Weights: supported(nested),
  TaggedAddresses: supported(dictionary(text(MAX_SERVICE_TEXT_BYTES), nested)),
  EnableTagOverride: supported(v.boolean()),
  Check: supported(nested),
  Checks: supported(v.array(nested)),
  Token: TOKEN_IN_BODY,
  Kind: rejected(NO_MESH, ['typical']),
  Proxy: rejected(NO_MESH),
  Connect: rejected(NO_MESH),
  Locality: rejected(NO_MESH),
  SocketPath: rejected('A service has one port'),
  Ports: rejected('A service has one port'),
  Namespace: NO_TENANTS,
  Partition: NO_TENANTS,
} as const satisfies FieldTable

export const WEIGHT_FIELDS = {
  Passing: supported(integer(1, 65_535)),
  Warning: supported(integer(0, 65_535)),
} as const satisfies FieldTable

export const TAGGED_ADDRESS_FIELDS = {
  Address: SERVICE_FIELDS.Address,
  Port: SERVICE_FIELDS.Port,
} as const satisfies FieldTable

export const CHECK_FIELDS = {
  CheckID: supported(identifier),
  ID: supported(identifier),
  Name: supported(text(MAX_SERVICE_TEXT_BYTES)),
  Notes: supported(v.string()),
  Status: supported(status),
  TTL: supported(timerDuration),
  TCP: supported(v.string()),
  Interval: supported(timerDuration),
  Timeout: supported(timerDuration),
  Method: supported(v.pipe(v.string(), v.regex(HTTP_TOKEN_PATTERN, 'invalid method'))),
  Header: supported(httpHeaders),
  Body: supported(v.string()),
  DisableRedirects: supported(v.boolean()),
  TLSServerName: supported(host),
  SuccessBeforePassing: supported(count),
  FailuresBeforeWarning: supported(count),
  FailuresBeforeCritical: supported(count),
  DeregisterCriticalServiceAfter: supported(duration),
  HTTP: supported(httpUrl, "Only the agent's host and `checkNetworks`"),
  TLSSkipVerify: supported(v.boolean(), 'Defaults to true, unless `TLSServerName` is set'),
  ServiceID: supported(identifier, 'Required by `check/register`'),
  OutputMaxSize: harmless('Output is always cut to 200 bytes'),
  Token: TOKEN_IN_BODY,
  Shell: harmless('Only modify check types that are rejected'),
  GRPCUseTLS: harmless('Only modify check types that are rejected'),
  H2PingUseTLS: harmless('Only modify check types that are rejected'),
  Args: SCRIPT_CHECK,
  ScriptArgs: SCRIPT_CHECK,
  Script: SCRIPT_CHECK,
  DockerContainerID: SCRIPT_CHECK,
  GRPC: OTHER_CHECK_TYPE,
  H2PING: OTHER_CHECK_TYPE,
  UDP: OTHER_CHECK_TYPE,
  TCPUseTLS: OTHER_CHECK_TYPE,
  OSService: OTHER_CHECK_TYPE,
  AliasNode: OTHER_CHECK_TYPE,
  AliasService: OTHER_CHECK_TYPE,
  Namespace: NO_TENANTS,
  Partition: NO_TENANTS,
} as const satisfies FieldTable

/** The body of `check/update`. */
export const CHECK_UPDATE_FIELDS = {
  Status: supported(status),
  Output: supported(v.string()),
} as const satisfies FieldTable

/** Each route names the supported parameters that apply to it. */
export const QUERY_PARAMETERS = {
  token: supported(v.string()),
  pretty: supported(v.string()),
  index: supported(numberParameter),
  wait: supported(durationParameter),
  tag: supported(v.string()),
  passing: supported(flagParameter),
  format: supported(v.picklist(['', 'json', 'text'])),
  enable: supported(booleanParameter),
  reason: supported(v.string()),
  note: supported(v.string()),
  'replace-existing-checks': supported(flagParameter),
  dc: supported(v.string(), 'Defaults to all datacenters'),
  near: supported(v.string(), 'Sorts by node, rack and datacenter'),
  stale: NO_LEADER,
  consistent: NO_LEADER,
  leader: NO_LEADER,
  cached: NO_LEADER,
  max_stale: NO_LEADER,
  'merge-central-config': harmless('There is no central configuration'),
  filter: rejected('Use `tag`, `passing` and `dc`'),
  'node-meta': rejected('Use `tag`, `passing` and `dc`'),
  hash: rejected('Use `index` on a catalog route'),
  connect: rejected(NO_MESH, ['false']),
  ingress: rejected(NO_MESH, ['false']),
  peer: rejected('One cluster spans all datacenters'),
  wan: rejected('One cluster spans all datacenters', ['0', 'false']),
  ns: NO_TENANTS,
  partition: NO_TENANTS,
  segment: NO_TENANTS,
  'sameness-group': NO_TENANTS,
} as const satisfies FieldTable

export type QueryParameter = keyof typeof QUERY_PARAMETERS
