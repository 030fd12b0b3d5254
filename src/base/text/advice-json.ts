/**
 * JSON encoding of advice steps for gossip. An agent shows steps that it cannot decode as plain
 * text.
 */
import { STEP_CONDITIONS, withoutParts, type AdvisedStep } from './advice.ts'
import { tryParseJson } from '../wire/json.ts'

/** Encodes the steps for agents of any version, which reject a step with an unknown field. */
export function encodeAdviceSteps(steps: readonly AdvisedStep[]): string {
  return JSON.stringify(steps.map(withoutParts))
}

/** @returns undefined unless the text is a JSON array of steps that this version understands */
export function decodeAdviceSteps(text: string): readonly AdvisedStep[] | undefined {
  const parsed = tryParseJson(text)
  return Array.isArray(parsed) && parsed.every(isStep) ? parsed : undefined
}

type ActionKind = AdvisedStep['do']
type Field = AdvisedStep extends infer S ? (S extends unknown ? keyof S : never) : never
type RequiredKeys<S> = { [F in keyof S]-?: object extends Pick<S, F> ? never : F }[keyof S]

/** The required fields of each kind of step. */
const REQUIRED_FIELDS: {
  readonly [D in ActionKind]: Readonly<
    Record<Exclude<RequiredKeys<Extract<AdvisedStep, { do: D }>>, 'do'>, true>
  >
} = {
  start: { nodes: true },
  stop: { node: true },
  replace: { node: true },
  join: {},
  run: { argv: true },
  wait: { for: true },
  keep: { nodes: true },
  'copy keyring': { from: true, to: true },
  reconnect: { nodes: true },
  read: { section: true },
  restart: { node: true },
  mend: { how: true },
}

const isString = (value: unknown): boolean => typeof value === 'string'
const isTrue = (value: unknown): boolean => value === true
const isStringArray = (value: unknown): boolean => Array.isArray(value) && value.every(isString)
const isKeyOf =
  (table: object) =>
  (value: unknown): boolean =>
    typeof value === 'string' && Object.hasOwn(table, value)

const FIELD_VALIDATORS: Readonly<Record<Field, (value: unknown) => boolean>> = {
  do: isKeyOf(REQUIRED_FIELDS),
  when: isKeyOf(STEP_CONDITIONS),
  node: isString,
  at: isString,
  on: isString,
  from: isString,
  for: isString,
  how: isString,
  why: isString,
  section: isString,
  dc: isString,
  rack: isString,
  dataDir: isString,
  ...{
    nodes: isStringArray,
    to: isStringArray,
    argv: isStringArray,
    flags: isStringArray,
    loses: isStringArray,
  },
  seeds: isStringArray,
  more: isStringArray,
  isFirst: isTrue,
  halts: isTrue,
  tokens: Number.isSafeInteger,
  parts: (value) => Array.isArray(value) && value.every(isMessagePart),
}

function isMessagePart(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return isString(value)
  if ('command' in value) return isStringArray(value.command)
  return (
    'setting' in value && isString(value.setting) && (!('value' in value) || isString(value.value))
  )
}

function isStep(value: unknown): value is AdvisedStep {
  if (typeof value !== 'object' || value === null) return false
  const fields = new Map<string, unknown>(Object.entries(value))
  const checks = new Map(Object.entries(FIELD_VALIDATORS))
  const required = new Map(Object.entries(REQUIRED_FIELDS)).get(String(fields.get('do')))
  return (
    required !== undefined &&
    Object.keys(required).every((name) => fields.has(name)) &&
    [...fields].every(([name, fieldValue]) => checks.get(name)?.(fieldValue) === true)
  )
}
