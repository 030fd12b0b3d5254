/**
 * Checks a node's datacenter, rack and token count at startup. A ring member cannot change them by
 * restarting, because its ranges were assigned from them.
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
  /** Null for a new node. */
  readonly restored: { readonly hostId: HostId } | null
  readonly restoredRing: Pick<RestoredRing, 'record'>
  /** The node manifest, with the placement configured at the last start if that is known. */
  readonly witness: { readonly place?: RingPlace | undefined } | undefined
}

const SETTINGS = ['dc', 'rack', 'tokens'] as const

/**
 * Rejects only settings that changed since the last start and differ from the ring record. A member
 * whose settings already disagreed with the ring may start, and the doctor reports it.
 *
 * @param address this agent's advertised address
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

/** Running with swapped directories could put replicas that belong in two racks into one. */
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

/**
 * A node name may have 64 bytes. This leaves room for the number that tells instances on one
 * machine apart.
 */
const MOST = 60

/** Returns the configured node name, or else the host name. */
export function nameOf({ name }: { readonly name: string }): string {
  return name || hostname().slice(0, MOST)
}
