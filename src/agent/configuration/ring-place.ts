/**
 * Where an agent stands, as its settings say. A member of the ring does not change that by a
 * restart: its ranges were placed by it, and rows lie where the record says.
 */
import { hostname } from 'node:os'
import * as v from 'valibot'
import type { RestoredRing } from '../../cluster/durable-ring.js'
import { memberOf, type RecordMember, tokensOfWeight } from '../../cluster/record/record.js'
import type { Address } from '../../base/machine.js'
import { shellWord } from '../../base/shell-word.js'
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
    `This is the data directory of ${name}, and this agent was started as ${owner.name}, at ${owner.address}.`,
    `Start it with the data directory of ${owner.name}, which may be on the host of ${name} now, and ${name} with this one.`,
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
  const flags = (place: RingPlace): string =>
    changed.map((key) => `--${key} ${shellWord(String(place[key]))}`).join(' ')
  return new OperatorError(
    'place.changed',
    `This node is a member of the ring with ${flags(held)}, and was started with ${flags(given)}.`,
    `Start it with ${flags(held)}. To change that, decommission it first (murmur decommission), ` +
      'then start it with an empty data directory, without --new.',
  )
}

/** Characters of the name of a host: a name has 64 bytes, and copies on one machine add a number. */
const MOST = 60

/** What people call a node: by default as its host. */
export function nameOf({ name }: { readonly name: string }): string {
  return name || hostname().slice(0, MOST)
}
