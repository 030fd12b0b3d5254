/** Renders the top-level fields of the API's schemas as Markdown tables. */
import { toJsonSchema, type JsonSchema } from '@valibot/to-json-schema'
import type { Schema } from '../../src/client/api/route-declaration.ts'

type Row = readonly string[]

/** A longer table is printed once, and later routes link to it. */
const MAX_REPEATED_ROWS = 3

/** The tables of one page. */
export class FieldTables {
  /** The link to the first route that has a table, by the table's rows. */
  private readonly links = new Map<string, string>()

  /**
   * @param link a link to the route to which the table belongs
   * @returns '' if the schema has no fields
   * @throws if a field has no description
   */
  render(heading: string, schema: Schema, link: string): string {
    const json = toJsonSchema(schema, { typeMode: 'input', errorMode: 'ignore' })
    const item = getItem(json)
    const rows = describeBody(item ?? json)
    if (rows.length === 0) return ''
    const key = JSON.stringify(rows)
    const first = this.links.get(key)
    if (first !== undefined) return `${heading}: the same as for ${first}.`
    if (rows.length > MAX_REPEATED_ROWS) this.links.set(key, link)
    return renderTable([item ? `${heading} (a list)` : heading, 'Type', 'Meaning'], rows)
  }
}

function describeBody(schema: JsonSchema): Row[] {
  const forms = listForms(schema)
  if (forms.length === 1) return describeFields(schema)
  return forms.flatMap((form, index) => {
    const rows = describeFields(form)
    // If the first field is a constant, such as `kind`, it names the form.
    const [name, tag] = listFields(form)[0] ?? ['', {}]
    return tag.const === undefined
      ? [[`**Form ${index + 1}**`, '', form.description ?? ''], ...rows]
      : [
          [`**\`${name}: ${JSON.stringify(tag.const)}\`**`, '', tag.description ?? ''],
          ...rows.slice(1),
        ]
  })
}

function describeFields(form: JsonSchema): Row[] {
  return listFields(form).map(([name, schema]) => {
    if (schema.description === undefined) throw new Error(`The field ${name} has no description.`)
    return [
      form.required?.includes(name) ? `\`${name}\`` : `\`${name}?\``,
      formatType(schema),
      schema.description + formatValues(schema) + formatDefault(schema),
    ]
  })
}

function listFields({ properties = {} }: JsonSchema): (readonly [string, JsonSchema])[] {
  return Object.entries(properties).flatMap(([name, schema]) =>
    typeof schema === 'boolean' ? [] : [[name, schema] as const],
  )
}

/** The alternatives of a union, or the schema itself. A union of tuples counts as one form. */
function listForms(schema: JsonSchema): JsonSchema[] {
  const forms = (schema.anyOf ?? schema.oneOf)?.filter((form) => typeof form !== 'boolean')
  if (forms === undefined || forms.every(({ items }) => Array.isArray(items))) return [schema]
  return forms.flatMap(listForms)
}

function getItem({ items }: JsonSchema): JsonSchema | undefined {
  return typeof items === 'object' && !Array.isArray(items) ? items : undefined
}

/** Shows an object as the names of its fields. */
function formatType(schema: JsonSchema): string {
  const types = listForms(schema).map((form) => {
    if (form.const !== undefined) return `\`${JSON.stringify(form.const)}\``
    const item = getItem(form)
    if (item !== undefined) return `list of ${formatType(item)}`
    if (Array.isArray(form.items)) return `tuple of ${form.items.length}`
    const names = listFields(form).map(([name]) => name)
    return names.length === 0 ? String(form.type ?? 'any') : `\`{ ${names.join(', ')} }\``
  })
  return [...new Set(types)].join(' or ')
}

/** Lists the values of an enumeration, unless the description names them all. */
function formatValues(schema: JsonSchema): string {
  const values = listForms(schema)
    .flatMap((form) => form.enum ?? [])
    .flatMap((value) => (typeof value === 'string' ? `\`${value}\`` : []))
  const isNamed = values.every((value) => schema.description?.includes(value))
  return isNamed ? '' : ` One of ${values.join(', ')}.`
}

/** Leaves out the defaults that only stand for an absent value, such as `false` and `[]`. */
function formatDefault({ default: value }: JsonSchema): string {
  const isShown = typeof value === 'number' || (typeof value === 'string' && value !== '')
  return isShown ? ` Default \`${value}\`.` : ''
}

export function renderTable(header: Row, rows: readonly Row[]): string {
  const renderRow = (cells: Row): string => `| ${cells.join(' | ')} |`
  return [renderRow(header), `|${'---|'.repeat(header.length)}`, ...rows.map(renderRow)].join('\n')
}
