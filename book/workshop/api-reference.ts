/** Generates the routes, fields and events of docs/api.md from their declarations. */
import * as v from 'valibot'
import { EVENT_DESCRIPTIONS } from '../../src/agent/events/event-descriptions.ts'
import { EVENT_DEFINITIONS } from '../../src/agent/events/events.ts'
import {
  getRequiredRole,
  type MediaBody,
  type RouteDeclaration,
  type Schema,
} from '../../src/client/api/route-declaration.ts'
import { routes } from '../../src/client/api/routes.ts'
import { FieldTables, renderTable } from './field-tables.ts'

/** Returns the blocks of Markdown: an index of the routes, their sections, and the event types. */
export function renderApi(): string[] {
  const tables = new FieldTables()
  const sections = Object.entries<RouteDeclaration>(routes).map(([route, declared]) => {
    const title = route.replaceAll(/:(\w+)/g, (_, name: string) => name.toUpperCase())
    const link = `[\`${title}\`](#${toAnchor(title)})`
    const blocks = renderRoute(declared, (heading, schema) => tables.render(heading, schema, link))
    const role = getRequiredRole(route, declared)
    const row = [
      blocks.length === 0 ? `\`${title}\`` : link,
      role === 'anyone' ? 'none' : role,
      (declared.commands ?? []).map((command) => `\`murmur ${command}\``).join(', '),
      declared.summary,
    ]
    return { row, blocks: blocks.length === 0 ? [] : [`### ${title}`, ...blocks] }
  })
  return [
    '## Routes',
    renderTable(
      ['Route', 'Role', 'Command', 'Purpose'],
      sections.map(({ row }) => row),
    ),
    'In the following tables, `?` marks what can be absent. `GET /v1/openapi.json` also describes the nested fields.',
    ...sections.flatMap(({ blocks }) => blocks),
    '## Event types',
    '"The node" is the one that the event is about, and "the agent" the one that reports it.',
    renderEvents(),
  ].map((block) => block.replaceAll('](api.md#', '](#'))
}

function renderRoute(
  { description, query, body, responses }: RouteDeclaration,
  renderFields: (heading: string, schema: Schema) => string,
): string[] {
  const renderBody = (heading: string, each: Schema | MediaBody): string => {
    if (!('media' in each)) return renderFields(heading, each)
    return each.of === undefined
      ? `${heading}: \`${each.media}\`.`
      : renderFields(`${heading} (\`${each.media}\`)`, each.of)
  }
  const statusesByBody = Map.groupBy(Object.entries(responses), ([, bodies]) => bodies)
  const blocks = [
    description ?? '',
    query === undefined ? '' : renderFields('Parameters', v.object(query)),
    body === undefined ? '' : renderBody('Request', body),
    ...[...statusesByBody].flatMap(([bodies, entries]) => {
      const statuses = entries.map(([status]) => status).join(' or ')
      return [bodies].flat().map((each) => renderBody(`Response ${statuses}`, each))
    }),
  ]
  return blocks.filter((block) => block !== '')
}

function renderEvents(): string {
  const levels = new Map(
    Object.entries(EVENT_DEFINITIONS).map(([name, { level }]) => [name, level]),
  )
  const rows = Object.entries(EVENT_DESCRIPTIONS).map(([name, { meaning, fields }]) => [
    `\`${name}\``,
    levels.get(name) ?? '',
    meaning,
    Object.entries<string>(fields)
      .map(([field, note]) => (note === '' ? `\`${field}\`` : `\`${field}\` (${note})`))
      .join(', '),
  ])
  return renderTable(['Event', 'Level', 'Meaning', 'Further fields'], rows)
}

function toAnchor(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-')
}
