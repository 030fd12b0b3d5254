/**
 * `GET /v1/status`, `/v1/ring`, `/v1/endpoints` and `/v1/ranges`: token ownership, optionally for
 * one keyspace. `?replication=` supplies the replication of a keyspace that is not in the ring
 * record, and `?epoch=` selects a past ring.
 */
import { sayAll, toldStep } from '../../base/advice.js'
import { sentence } from '../../base/sentence.js'
import { nearest } from '../../base/nearest.js'
import { encodeUtf8 } from '../../base/utf8.js'
import { stepsFor } from '../../cluster/reports/away.js'
import { endpointsOf } from '../../cluster/reports/endpoints.js'
import { rangesOf } from '../../cluster/reports/ranges.js'
import type { EncodedRecord } from '../../cluster/record/record-bytes.js'
import { keyspaceIn, keyspaceOf, type Keyspace } from '../../cluster/keyspace.js'
import { ringStatusOf } from '../../cluster/reports/ring-status.js'
import { statusOf } from '../../cluster/reports/status.js'
import { knownRing } from '../../cluster/reports/known-ring.js'
import type { MemberView } from '../../gossip/view.js'
import { apiOf } from './api-fact.js'
import { refuse } from './refusal.js'
import type { graveCounter } from './ring-reports.js'
import type { ApiSources } from './sources.js'
import { HttpAnswer } from './answer.js'

interface Question {
  readonly keyspace?: string
  readonly replication?: string
  readonly epoch?: string | undefined
}

export function serveStatus(
  question: Question,
  sources: ApiSources,
  countGrave: ReturnType<typeof graveCounter>,
) {
  return withKeyspace({ ...question, epoch: undefined }, sources, (keyspace) => {
    const [view, ring] = [sources.view(), sources.ring()]
    const { nodes, ...status } = statusOf(view, keyspace, ring)
    const seen = new Map(view.members.map((member) => [member.hostId, member]))
    const isWhole = nodes.every(({ liveness }) => liveness !== 'down')
    const steps = isWhole ? [] : stepsFor(view, ring)
    return {
      ...status,
      next: sayAll(steps) || null,
      steps: steps.map(toldStep),
      grave: countGrave(view, ring),
      nodes: nodes.map((node) => ({ ...node, ...standingOf(seen.get(node.hostId)) })),
    }
  })
}

/**
 * Returns when the member entered its current liveness state, and its API address. Each is null if
 * unknown.
 */
function standingOf(member: MemberView | undefined) {
  return {
    since: member === undefined ? null : new Date(member.since).toISOString(),
    api: (member && apiOf(member)) ?? null,
  }
}

export function serveRing(question: Question, sources: ApiSources) {
  return withKeyspace(question, sources, (keyspace, held) =>
    ringStatusOf(sources.view(), keyspace, held),
  )
}

interface KeyQuestion extends Question {
  readonly key?: string
  readonly hex?: string
}

export function serveEndpoints(question: KeyQuestion, sources: ApiSources) {
  const key = keyOf(question)
  if (key instanceof HttpAnswer) return key
  return ofKeyspace(question, sources, (keyspace, held) =>
    endpointsOf(sources.view(), keyspace, key, held, sources.ring().history),
  )
}

export function serveRanges(question: Question, sources: ApiSources) {
  return ofKeyspace(question, sources, (keyspace, held) =>
    rangesOf(sources.view(), keyspace, held, sources.ring().history),
  )
}

function ofKeyspace<T>(
  question: Question,
  sources: ApiSources,
  answer: (keyspace: Keyspace, held: EncodedRecord | undefined) => T,
): T | HttpAnswer {
  return withKeyspace(question, sources, (keyspace, held) =>
    keyspace === undefined
      ? refused('keyspace.refused', 'The parameter `keyspace` is required.', 'Add ?keyspace=NAME.')
      : answer(keyspace, held),
  )
}

function withKeyspace<T>(
  question: Question,
  sources: ApiSources,
  answer: (keyspace: Keyspace | undefined, held: EncodedRecord | undefined) => T,
): T | HttpAnswer {
  const held = recordAt(question.epoch, sources)
  if (held instanceof HttpAnswer) return held
  const { keyspace: name, replication } = question
  if (name === undefined) {
    if (replication === undefined) return answer(undefined, held)
    return refused(
      'keyspace.refused',
      'The parameter `replication` requires a keyspace.',
      'Add ?keyspace=NAME.',
    )
  }
  const agreed = held && keyspaceIn(held.record, name)
  if (agreed !== undefined && replication === undefined) return answer(agreed, held)
  const names = held?.record.keyspaces.map((each) => each.name) ?? []
  if (replication === undefined && names.length > 0) return unknownKeyspace(name, names)
  const read = keyspaceOf(knownRing(sources.view(), held).ring, name, replication)
  return read.kind === 'keyspace'
    ? answer(read.keyspace, held)
    : refused('keyspace.refused', sentence(read.says), '')
}

/**
 * Returns the record of an epoch from this agent's history, or the current record if `epoch` is
 * undefined.
 */
function recordAt(
  epoch: string | undefined,
  sources: ApiSources,
): EncodedRecord | undefined | HttpAnswer {
  if (epoch === undefined) return sources.record()
  const { history } = sources.ring()
  const found = history.find(({ record }) => String(record.epoch) === epoch)
  if (found !== undefined) return found
  const [oldest, newest] = [history[0]?.record.epoch, history.at(-1)?.record.epoch]
  const message = `Epoch ${JSON.stringify(epoch)} is not in this agent's ring history.`
  const kept = `Epochs ${oldest} to ${newest} are available.`
  return refuse(410, 'history.trimmed', message, newest ? kept : 'There is no ring yet.')
}

/** Fails instead of assuming a replication factor, because a guess would look authoritative. */
function unknownKeyspace(name: string, names: readonly string[]): HttpAnswer {
  const near = nearest(name, names)
  const next =
    near === undefined ? `Existing keyspaces: ${names.join(', ')}.` : `Did you mean ${near}?`
  return refused('keyspace.refused', `Unknown keyspace ${JSON.stringify(name)}.`, next)
}

/** Returns `key` encoded as UTF-8, or `hex` decoded. */
function keyOf({ key, hex }: KeyQuestion): Uint8Array | HttpAnswer {
  if (hex === undefined && key !== undefined) return encodeUtf8(key)
  if (hex !== undefined && key === undefined && /^([0-9a-f]{2})*$/i.test(hex))
    return Uint8Array.from(Buffer.from(hex, 'hex'))
  const next = 'Pass either ?key=TEXT, or ?hex= with an even number of hexadecimal digits.'
  return refused('key.refused', 'The key is missing or invalid.', next)
}

function refused(code: string, message: string, next: string): HttpAnswer {
  return refuse(400, code, message, next)
}
