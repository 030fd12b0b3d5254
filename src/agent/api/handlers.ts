/**
 * The handler for each route in `client/routes.ts`. Handlers run after the request has been
 * authorized and its parameters and body validated.
 */
import { command, msg, setting } from '../../base/message.js'
import { sentence } from '../../base/sentence.js'
import { isLoopback } from '../../base/address.js'
import { OWN_FACTS, RING_FACTS, ROW_FACTS } from '../../gossip/dissemination/own-facts.js'
import { labelOf, nameIn } from '../../cluster/record/record.js'
import { ROLES } from '../../client/route.js'
import { ownSettings } from '../configuration/settings.js'
import type { Access } from './access.js'
import { HttpAnswer, SENT } from './answer.js'
import type { Asked, Handlers } from './asked.js'
import { FACT_BODY, readBody } from './body.js'
import { outside, serveChange } from './changes.js'
import { copyHandlers } from './copy-handlers.js'
import { databaseStories, databaseStory } from './database-story.js'
import { EventStream } from './event-stream.js'
import { serveExplanation } from './explain.js'
import { gossipTable } from './gossip-table.js'
import { infoOf } from './info.js'
import { rowHandlers } from './kv.js'
import { lockHandlers } from './lock-clients.js'
import { lockReportHandlers } from './lock-reports.js'
import { packed } from './packed.js'
import { servePage } from './pages.js'
import { placeOf, RecordStream } from './record-stream.js'
import { refuse, ringless } from './refusal.js'
import { serveEndpoints, serveRanges, serveRing, serveStatus } from './ring-answers.js'
import {
  clusterOf,
  configOf,
  doctorOf,
  graveCounter,
  movesOf,
  repairOf,
  stoppingOf,
} from './ring-reports.js'
import { scrapeTargets } from './scrape-targets.js'
import { serviceHandlers } from './service-handlers.js'
import { serveSnapshot } from './snapshot.js'
import type { ApiSources } from './sources.js'
import { Throughput } from './throughput.js'
import { trafficAnswer } from './traffic.js'
import { strangeField } from './understood.js'

export interface ServedRoutes {
  readonly handlers: Handlers
  /** Ends all streams. */
  readonly close: () => void
}

/** @param access undefined if authentication is disabled */
export function servingOf(sources: ApiSources, access: Access | undefined): ServedRoutes {
  const events = new EventStream(sources.journal, sources.streams)
  const records = new RecordStream(sources.journal, () => sources.ring(), sources.streams)
  const copies = copyHandlers(sources)
  const locks = lockHandlers(sources)
  const lockReports = lockReportHandlers(sources)
  const throughput = new Throughput()
  const countGrave = graveCounter(sources)
  const handlers: Handlers = {
    'GET /': () => servePage('dashboard'),
    'GET /runbook': () => servePage('runbook'),
    'GET /v1/access': ({ request }) => {
      // Without a tokens file, every client has all roles.
      const grant = access?.grantShownBy(request)
      return { name: grant?.name ?? null, roles: grant?.roles ?? ROLES }
    },
    'GET /v1/openapi.json': async () => {
      const { descriptionOf } = await import('./description.js')
      return new HttpAnswer(200, descriptionOf(sources.release))
    },

    'GET /v1/status': ({ query }) => serveStatus(query, sources, countGrave),
    'GET /v1/ring': ({ query }) => serveRing(query, sources),
    'GET /v1/endpoints': ({ query }) => serveEndpoints(query, sources),
    // Compressed, because a large ring yields megabytes of mostly repeated host IDs.
    'GET /v1/ranges': ({ query, request }) => packed(serveRanges(query, sources), request),
    'GET /v1/moves': () => movesOf(sources),
    'GET /v1/cluster': () => clusterOf(sources),
    'GET /v1/config': () => configOf(sources),
    'GET /v1/settings': () => ({ settings: sources.settings.list() }),
    'GET /v1/doctor': () => doctorOf(sources),
    'GET /v1/repair': () => repairOf(sources),
    'GET /v1/gossip': () => gossipTable(sources.view()),
    'GET /v1/info': () => infoOf(sources),
    'GET /v1/traffic': () => trafficAnswer(sources, throughput),
    'GET /v1/explain/:node': ({ names }) => serveExplanation(names.node, sources),
    'GET /v1/databases': () => databaseStories(sources),
    'GET /v1/databases/:name': ({ names }) => databaseStory(names.name, sources),

    'GET /livez': () => ({ alive: true }),
    'GET /readyz': () => {
      const answer = sources.readiness()
      return new HttpAnswer(answer.ready ? 200 : 503, answer)
    },
    'GET /v1/sd': ({ request: { socket } }) => {
      // A Unix socket has no remote address and is always local.
      const from = socket.remoteAddress?.replace(/^::ffff:/, '')
      const isNear = from === undefined || isLoopback(from)
      return scrapeTargets(sources.view(), { isNear, isSecure: 'encrypted' in socket })
    },
    'GET /metrics': async () => {
      const { metricsText, metricsType } = await import('./metrics.js')
      return new HttpAnswer(200, await metricsText(sources, throughput), {
        'content-type': metricsType,
      })
    },

    'GET /v1/drain': () => {
      const answer = stoppingOf(sources)
      return new HttpAnswer(answer.safe ? 200 : 503, answer)
    },
    'POST /v1/drain': (asked) => stop(asked, sources, 'drain'),
    'POST /v1/leave': (asked) => stop(asked, sources, 'leave'),
    'POST /v1/join': ({ body: { seeds } }) => {
      const problem = seeds.map((seed) => ownSettings.seeds.problem(seed)).find((each) => each)
      if (problem !== undefined)
        return refuse(400, 'join.malformed', `Invalid seed: ${problem}.`, '')
      sources.meet(seeds)
      return new HttpAnswer(202, { meeting: seeds })
    },
    'POST /v1/repair': ({ body: { keyspace } }) => hasten(keyspace, sources),
    'POST /v1/changes': ({ body }) => serveChange(body, sources),
    'PUT /v1/facts/:key': async ({ names, request, response }) => {
      const message = `The metadata value exceeds the limit of ${FACT_BODY} bytes.`
      const tooLong = refuse(413, 'fact.refused', message, 'Use a smaller value.')
      const value = await readBody(request, response, tooLong)
      return value instanceof HttpAnswer ? value : publish(sources, names.key, value)
    },
    'DELETE /v1/facts/:key': ({ names }) => publish(sources, names.key, null),
    'PUT /v1/settings/:name': ({ names, body }) => set(sources, names.name, body),
    'DELETE /v1/settings/:name': ({ names }) => set(sources, names.name, undefined),

    'GET /v1/events': ({ query, request, response }) => {
      if (events.full) return tooMany(sources)
      const types = (query.types ?? '').split(',').filter((type) => type !== '')
      const last = lastEventId(request) ?? query.after
      events.serve(response, { lastEventId: last, types })
      return SENT
    },
    'GET /v1/watch': (asked) => (records.full ? tooMany(sources) : watch(asked, records, sources)),
    'GET /v1/snapshot': ({ query }) =>
      serveSnapshot(sources, query.partial === 'true', query.short === 'true'),
    ...serviceHandlers(sources),
    ...copies.handlers,
    ...rowHandlers(sources, throughput),
    ...locks.handlers,
    ...lockReports.handlers,
  }
  return {
    handlers,
    close: () => [events, records, copies, locks, lockReports].forEach((stream) => stream.close()),
  }
}

function lastEventId({ headers }: Asked['request']): string | undefined {
  const given = headers['last-event-id']
  return typeof given === 'string' ? given : undefined
}

/**
 * Matches a form field that requests a safe stop or a dry run: `{safe:true}`, `--if-safe`,
 * `dry-run=1`, but not `the kernel is unsafe`.
 */
const CONDITION = /^\W*(if.?)?(safe|dry(.?run)?)\W*$|\b(if.?)?(safe|dry(.?run)?)\W*(true|yes|1)\b/i

function stop(
  { query }: Asked<'POST /v1/drain'>,
  sources: ApiSources,
  how: 'leave' | 'drain',
): HttpAnswer {
  // The body is parsed as a form, and unknown fields are ignored for backward compatibility. A
  // misspelled safety condition is rejected, though, so that it does not cause an unconditional
  // stop.
  const conditions = Object.entries(query).filter((field) => CONDITION.test(field.join('=')))
  const strange = strangeField(Object.fromEntries(conditions), ['safe'])
  if (strange !== undefined) return strange
  const wish = query.safe ?? 'false'
  if (wish !== 'true' && wish !== 'false') {
    const message = `The parameter \`safe\` must be true or false, not ${JSON.stringify(wish)}.`
    return refuse(400, 'request.unknown', message, 'Nothing was changed.')
  }
  const { safe, node, reasons } = stoppingOf(sources)
  if (wish === 'true' && !safe) {
    const message = `It is not safe to stop ${node} now: ${reasons.map(({ what }) => what).join('; ')}.`
    const next = msg`The agent is still running. Run ${command('doctor')} for details. To stop it anyway,
        repeat the request without \`safe\`.`
    return refuse(409, 'stop.unsafe', message, next)
  }
  sources.stop(how)
  return new HttpAnswer(202, { stopping: how, reasons })
}

/** Starts repair of one keyspace, or of all, ahead of schedule. */
async function hasten(name: string | undefined, sources: ApiSources): Promise<HttpAnswer> {
  if (sources.hasten === undefined) {
    const next = msg`Send the request to an agent started with ${setting('kv')} or
      ${setting('externalData')}.`
    return refuse(409, 'repair.none', 'This agent stores no data, so it cannot run repair.', next)
  }
  const record = sources.record()?.record
  if (record === undefined) return ringless('there is nothing to repair', outside(sources)?.steps)
  const keyspace = record.keyspaces.find((each) => each.name === name)
  if (name !== undefined && keyspace === undefined) {
    const message = `Unknown keyspace ${JSON.stringify(name)}.`
    return refuse(
      404,
      'repair.no-keyspace',
      message,
      msg`List the keyspaces with
      ${command('keyspace list')}.`,
    )
  }
  const { told, silent } = await sources.hasten(keyspace && labelOf(keyspace))
  const nameOf = (hostId: string): string => nameIn(record, hostId)
  return new HttpAnswer(202, { told: told.map(nameOf), silent: silent.map(nameOf) })
}

function publish(sources: ApiSources, key: string, value: Uint8Array | null): HttpAnswer {
  const keepsRows = sources.kv !== undefined || sources.ownStore !== undefined
  if (RING_FACTS.has(key) || (keepsRows && ROW_FACTS.has(key))) {
    const message = `The metadata key ${key} is reserved for the agent.`
    return refuse(409, 'fact.refused', message, `Use another key, such as tag.${key}.`)
  }
  // Allowed for backward compatibility. It is harmless as long as the agent does not publish this
  // key itself.
  if (OWN_FACTS.has(key))
    sources.log.say(
      'warn',
      `A client set the metadata key ${key}, which the agent ` +
        'also uses and may overwrite. Use another key.',
    )
  const refused = sources.command({ kind: 'publish', key, value })
  if (refused === undefined) return new HttpAnswer(204)
  const next = 'Use a shorter key or value, or delete other metadata of this node first.'
  return refuse(413, 'fact.refused', refused.reason, next)
}

/**
 * Changes a setting of the running agent.
 * @param value undefined to restore the value from startup
 */
function set({ settings }: ApiSources, name: string, value: string | undefined): HttpAnswer {
  const refused = settings.set(name, value)
  return refused === undefined
    ? new HttpAnswer(204)
    : refuse(400, 'setting.refused', sentence(refused), '')
}

function watch(
  asked: Asked<'GET /v1/watch'>,
  records: RecordStream,
  sources: ApiSources,
): HttpAnswer {
  const { from } = asked.query
  const last = lastEventId(asked.request)
  const given = last ?? from
  const after = last === undefined ? numberIn(from) : placeOf(last)
  if (after === undefined && given !== undefined) {
    const message = `Invalid epoch ${JSON.stringify(given)}.`
    return refuse(400, 'watch.malformed', message, 'Set ?from= to a non-negative integer.')
  }
  if (sources.ring().history.length === 0)
    return ringless('it has no ring history to watch', outside(sources)?.next)
  const oldest = records.serve(asked.response, after)
  if (oldest === undefined) return SENT
  const message = `This agent's ring history has been trimmed and now starts at epoch ${oldest}.`
  const next = msg`Watch from epoch ${oldest}, or use an agent with a longer history (see
    ${setting('historyEpochs')} and ${setting('historyBytes')}).`
  return refuse(410, 'history.trimmed', message, next)
}

function numberIn(text: string | undefined): number | undefined {
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : undefined
}

function tooMany({ streams }: ApiSources): HttpAnswer {
  const message = `The limit of ${streams} event streams has been reached.`
  const next = msg`Close a stream, use another agent, or raise ${setting('apiStreams')}.`
  return refuse(503, 'events.full', message, next)
}
