/** Renders the fields of the API's schemas as Markdown tables. */
import { toJsonSchema, type JsonSchema } from '@valibot/to-json-schema'
import type { Schema } from '../../src/client/route-declaration.js'

type Row = readonly string[]

/** The fields within a value. */
interface Fields {
  /** Links to the fields that the page has described before. */
  readonly links: readonly string[]
  /** A row for each other field. */
  readonly rows: readonly Row[]
}

/** The tables of one page. Each field is described once, and later tables link to that place. */
export class FieldTables {
  /** The anchor of the section that describes a field, by the field's name and schema. */
  private readonly anchors = new Map<string, string>()

  /**
   * @param anchor the anchor of the section in which the table stands
   * @returns '' if the schema has no fields
   * @throws if a field has no description
   */
  render(heading: string, schema: Schema, anchor: string): string {
    const json = toJsonSchema(schema, { typeMode: 'input', errorMode: 'ignore' })
    const { links, rows } = this.listFields(json, '', anchor)
    if (rows.length === 0) return links.length === 0 ? '' : `${heading}: ${links.join(', ')}.`
    const known = links.length === 0 ? [] : [[links.join(', '), 'As above.']]
    return renderTable([heading, 'Meaning'], [...known, ...rows])
  }

  /** @param path the path of the value, such as `nodes[]`; '' for the whole body */
  private listFields(schema: JsonSchema, path: string, anchor: string): Fields {
    const forms = listForms(schema).filter(
      (form) => hasFields(form) || (path === '' && form.description !== undefined),
    )
    const [only] = forms
    if (only !== undefined && forms.length === 1) return this.listFormFields(only, path, anchor)
    const rows = forms.flatMap((form, index) => {
      // If the first field is a constant, such as `kind`, it names the form.
      const [[name, tag] = ['', false], ...others] = Object.entries(form.properties ?? {})
      if (typeof tag !== 'boolean' && tag.const !== undefined) {
        const fields = this.listFormFields({ properties: Object.fromEntries(others) }, path, anchor)
        return toRows(`**${formatName(joinPath(path, name), tag)}**`, tag.description ?? '', fields)
      }
      const label = `**Form ${index + 1}${path === '' ? '' : ` of \`${path}\``}**`
      return toRows(label, form.description ?? '', this.listFormFields(form, path, anchor))
    })
    return { links: [], rows }
  }

  private listFormFields(form: JsonSchema, path: string, anchor: string): Fields {
    const item = getItem(form)
    if (item !== undefined) return this.listFields(item, `${path}[]`, anchor)
    const links: string[] = []
    const rows: Row[] = []
    for (const [name, schema] of Object.entries(form.properties ?? {})) {
      if (typeof schema === 'boolean') continue
      const key = JSON.stringify([name, schema])
      const describedAt = this.anchors.get(key)
      if (describedAt === undefined) {
        this.anchors.set(key, anchor)
        rows.push(...this.describeField(schema, joinPath(path, name), anchor))
      } else links.push(`[${formatName(name, schema)}](#${describedAt})`)
    }
    return { links, rows }
  }

  private describeField(schema: JsonSchema, path: string, anchor: string): Row[] {
    if (schema.description === undefined)
      throw new Error(`The field ${path} under #${anchor} has no description.`)
    const meaning = schema.description + formatValues(schema) + formatDefault(schema)
    return toRows(formatName(path, schema), meaning, this.listFields(schema, path, anchor))
  }
}

/** The row of a value, followed by the rows of the fields within it. */
function toRows(label: string, meaning: string, { links, rows }: Fields): Row[] {
  const known = links.length === 0 ? '' : ` With ${links.join(', ')}.`
  return [[label, `${meaning}${known}`.trim()], ...rows]
}

function joinPath(path: string, name: string): string {
  return path === '' ? name : `${path}.${name}`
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

function hasFields(schema: JsonSchema): boolean {
  const item = getItem(schema)
  if (item !== undefined) return listForms(item).some(hasFields)
  return Object.keys(schema.properties ?? {}).length > 0
}

/** Marks a list with `[]`, and shows the value of a constant. */
function formatName(path: string, schema: JsonSchema): string {
  if (schema.const !== undefined) return `\`${path}: ${JSON.stringify(schema.const)}\``
  return listForms(schema).some(getItem) ? `\`${path}[]\`` : `\`${path}\``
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
