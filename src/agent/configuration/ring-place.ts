/**
 * Where an agent stands, as its settings say. A member of the ring does not change that by a
 * restart: its ranges were placed by it, and rows lie where the record says.
 */
import { hostname } from 'node:os'
import * as v from 'valibot'
import { command, joinMessages, msg, setting, type MessageText } from '../../base/message.js'
import type { RestoredRing } from '../../cluster/durable-ring.js'
import { memberOf, type RecordMember, tokensOfWeight } from '../../cluster/record/record.js'
import type { Address } from '../../base/machine.js'

import type { HostId } from '../../gossip/identity.js'
import { OperatorError } from '../failure.js'

export const RingPlaceShape = v.object({ dc: v.string(), rack: v.string(), tokens: v.number() })

export type RingPlace = Readonly<v.InferOutput<typeof RingPlaceShape>>

interface Before {
  /** null where the node is new. */
  readonly restored: { readonly hostId: HostId } | null
  readonly restoredRing: Pick<RestoredRing, 'record'>
  /** What the settings said at the last start, where that is known. */
  readonly witness: { readonly place?: RingPlace | undefined } | undefined
}

const SETTINGS = ['dc', 'rack', 'tokens'] as const

/**
 * Refuses what was changed since the last start, and nothing else: a member that had disagreed with
 * the ring before agents remembered this goes on, and the doctor names it.
 *
 * @param address where others reach this agent
 * @throws {OperatorError} place.changed
 */
export function checkRingPlace(
  given: RingPlace,
  address: Address,
  { restored, restoredRing, witness }: Before,
): void {
  const { record } = restoredRing
  const lastPlace = witness?.place
  const member = restored && record && memberOf(record.record, restored.hostId)
  if (!member || lastPlace === undefined) return
  const held = placeIn(member)
  const changed = SETTINGS.filter(
    (key) => given[key] !== lastPlace[key] && given[key] !== held[key],
  )
  if (changed.length === 0) return
  const owner = record.record.members.find((other) => {
    const place = placeIn(other)
    return other.address === address && SETTINGS.every((key) => given[key] === place[key])
  })
  throw owner === undefined ? refusal(given, held, changed) : exchanged(member, owner)
}

/** With the place of the other one, copies that belong into two racks would be in one. */
function exchanged({ name }: RecordMember, owner: RecordMember): OperatorError {
  return new OperatorError(
    'place.changed',
    `The data directory belongs to ${name}, but this agent was started with ` +
      `the name and address of ${owner.name} (${owner.address}).`,
    `The two data directories may have been swapped. Start ${owner.name} with its own, ` +
      `which may be on the host of ${name}, and start ${name} with this one.`,
  )
}

function placeIn({ dc, rack, weight }: RecordMember): RingPlace {
  return { dc, rack, tokens: tokensOfWeight(weight) }
}

function refusal(
  given: RingPlace,
  held: RingPlace,
  changed: readonly (keyof RingPlace)[],
): OperatorError {
  const flags = (place: RingPlace): MessageText =>
    joinMessages(changed.map((key) => setting(key, place[key])))
  return new OperatorError(
    'place.changed',
    msg`This node joined the ring with ${flags(held)}, but was started with ${flags(given)}.`,
    msg`Start it with ${flags(held)}. To change the value, run ${command('decommission')} first,
      then start the node with an empty data directory and without ${setting('new')}.`,
  )
}

/** Characters of the name of a host: a name has 64 bytes, and copies on one machine add a number. */
const MOST = 60

/** What people call a node: by default as its host. */
export function nameOf({ name }: { readonly name: string }): string {
  return name || hostname().slice(0, MOST)
}
