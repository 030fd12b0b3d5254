/**
 * Addresses the fields of a scenario file by their paths, such as `steps.0.fault.every`, so that a
 * command can change or sweep them. Error messages spell the paths in the same way.
 */
import type { FileProblem } from './file-problems.ts'
import { gossipScenarioSchema, NODE_FORMS } from './scenario-schema.ts'

/** New values by path, as the file would give them. */
export type FieldOverrides = Readonly<Record<string, unknown>>

/** No gossip setting has the name of a top-level field. */
export function isFieldPath(name: string): boolean {
  return Object.hasOwn(gossipScenarioSchema.entries, name.replace(/\..*/s, ''))
}

/** Separates the values of `--set` that address fields from those that are gossip settings. */
export function splitAssignments(set: readonly string[]): {
  readonly fields: FieldOverrides
  readonly settings: readonly string[]
} {
  const fields: Record<string, unknown> = {}
  const settings: string[] = []
  for (const text of set) {
    const [, name = '', value = ''] = /^([^=]+)=(.*)$/s.exec(text) ?? []
    if (!isFieldPath(name)) settings.push(text)
    else fields[name] = parseScalar(value)
  }
  return { fields, settings }
}

const KEYWORDS = new Map([
  ['true', true],
  ['false', false],
  ['null', null],
])

/** Reads a value as a scenario file would give it. */
function parseScalar(text: string): unknown {
  if (KEYWORDS.has(text)) return KEYWORDS.get(text)
  return text.trim() === '' || Number.isNaN(Number(text)) ? text : Number(text)
}

/**
 * Returns a copy of a document with other values. The last name of a path may be absent from the
 * document, because a field with a default can be omitted.
 */
export function setFields(
  document: unknown,
  fields: FieldOverrides,
): { readonly value: unknown; readonly problems: readonly FileProblem[] } {
  const problems: FileProblem[] = []
  const replace = (parent: unknown, path: string, depth: number): unknown => {
    const names = path.split('.')
    const name = names[depth]
    if (name === undefined) return fields[path]
    const entries =
      typeof parent === 'object' && parent !== null ? Object.entries(parent) : undefined
    const entry = entries?.find(([key]) => key === name)
    const mayBeAbsent = depth === names.length - 1 && !Array.isArray(parent)
    if (entries === undefined || (entry === undefined && !mayBeAbsent)) {
      problems.push({ path, message: `the file has no ${names.slice(0, depth + 1).join('.')}` })
      return parent
    }
    const changed = new Map(entries).set(name, replace(entry?.[1], path, depth + 1))
    return Array.isArray(parent) ? [...changed.values()] : Object.fromEntries(changed)
  }
  const value = Object.keys(fields).reduce((each, path) => replace(each, path, 0), document)
  return { value, problems }
}

/** The parts of a valibot schema that lead to other schemas, or name a unit. */
interface SchemaNode {
  readonly type: string
  readonly entries?: Readonly<Record<string, SchemaNode>>
  readonly item?: SchemaNode
  readonly wrapped?: SchemaNode
  readonly options?: readonly (SchemaNode | string)[]
  readonly pipe?: readonly SchemaNode[]
  readonly metadata?: { readonly unit?: string }
}

/** Returns the unit of a bare number in a field, as its schema declares it; '' if it has none. */
export function findFieldUnit(path: string): string {
  const root: SchemaNode = gossipScenarioSchema
  const schemas = path
    .split('.')
    .reduce(
      (parents, name) =>
        parents.flatMap(({ entries, item }) => item ?? entries?.[name] ?? []).flatMap(listForms),
      [root],
    )
  return schemas.flatMap(({ metadata }) => metadata?.unit ?? [])[0] ?? ''
}

/** Returns a schema and all that describe the same value: its alternatives, and what it wraps. */
function listForms(schema: SchemaNode): SchemaNode[] {
  const { type, wrapped, options = [], pipe = [] } = schema
  const inner = type === 'lazy' ? NODE_FORMS : [wrapped, ...options, ...pipe]
  return [schema, ...inner.flatMap((each) => (typeof each === 'object' ? listForms(each) : []))]
}
