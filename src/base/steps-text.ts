/**
 * JSON encoding of advice steps for gossip. An agent shows steps that it cannot decode as plain
 * text.
 */
import { CASES, withoutParts, type AdvisedStep } from './advice.js'
import { parsedJson } from './json.js'

/** Encodes the steps for agents of any version, which reject a step with an unknown field. */
export function stepsText(steps: readonly AdvisedStep[]): string {
  return JSON.stringify(steps.map(withoutParts))
}

/** @returns undefined unless the text is a JSON array of steps that this version understands */
export function readSteps(text: string): readonly AdvisedStep[] | undefined {
  const found = parsedJson(text)
  return Array.isArray(found) && found.every(isStep) ? found : undefined
}

type ActionKind = AdvisedStep['do']
type Field = AdvisedStep extends infer S ? (S extends unknown ? keyof S : never) : never
type Needed<S> = { [F in keyof S]-?: object extends Pick<S, F> ? never : F }[keyof S]

/** The required fields of each kind of step. */
const NEEDED: {
  readonly [D in ActionKind]: Readonly<
    Record<Exclude<Needed<Extract<AdvisedStep, { do: D }>>, 'do'>, true>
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

const isText = (value: unknown): boolean => typeof value === 'string'
const isTrue = (value: unknown): boolean => value === true
const isTexts = (value: unknown): boolean => Array.isArray(value) && value.every(isText)
const isIn =
  (known: object) =>
  (value: unknown): boolean =>
    typeof value === 'string' && Object.hasOwn(known, value)

const FIELDS: Readonly<Record<Field, (value: unknown) => boolean>> = {
  do: isIn(NEEDED),
  when: isIn(CASES),
  ...{ node: isText, at: isText, on: isText, from: isText, for: isText, how: isText },
  ...{ why: isText, section: isText, dc: isText, rack: isText, dataDir: isText },
  ...{ nodes: isTexts, to: isTexts, argv: isTexts, flags: isTexts, loses: isTexts },
  ...{ seeds: isTexts, more: isTexts, isFirst: isTrue, halts: isTrue },
  tokens: Number.isSafeInteger,
  parts: (value) => Array.isArray(value) && value.every(isMessagePart),
}

function isMessagePart(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return isText(value)
  if ('command' in value) return isTexts(value.command)
  return 'setting' in value && isText(value.setting) && (!('value' in value) || isText(value.value))
}

function isStep(value: unknown): value is AdvisedStep {
  if (typeof value !== 'object' || value === null) return false
  const fields = new Map<string, unknown>(Object.entries(value))
  const checks = new Map(Object.entries(FIELDS))
  const needed = new Map(Object.entries(NEEDED)).get(String(fields.get('do')))
  return (
    needed !== undefined &&
    Object.keys(needed).every((name) => fields.has(name)) &&
    [...fields].every(([name, given]) => checks.get(name)?.(given) === true)
  )
}
