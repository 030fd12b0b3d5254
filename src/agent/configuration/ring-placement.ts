/**
 * Checks a node's datacenter, rack and token count at startup. A ring member cannot change them by
 * restarting, because its ranges were assigned from them.
 */
import { hostname } from 'node:os'
import * as v from 'valibot'
import { command, joinMessages, msg, setting, type MessageText } from '../../base/text/message.ts'
import type { RestoredRing } from '../../cluster/changes/wire/durable-ring.ts'
import {
  getLastKnownAddress,
  lookUpInStoredTable,
  type StoredMemberTable,
} from '../../cluster/record/member-address.ts'
import {
  findRingMember,
  isTieBreaker,
  matchesTokenSetting,
  type RecordMember,
  weightToTokenCount,
} from '../../cluster/record/record.ts'
import { tokenCountToWeight } from '../../ring/weight.ts'
import type { Address } from '../../base/machine.ts'

import type { HostId } from '../../gossip/identity.ts'
import { OperatorError } from '../failure.ts'

export const NodePlacementSchema = v.object({
  dc: v.string(),
  rack: v.string(),
  tokens: v.number(),
})

export type NodePlacement = Readonly<v.InferOutput<typeof NodePlacementSchema>>

/** What the ring record says about a member's placement. The node manifest keeps a copy. */
export const RecordedPlacementSchema = v.object({
  ...NodePlacementSchema.entries,
  name: v.string(),
  weight: v.number(),
})

type RecordedPlacement = Readonly<v.InferOutput<typeof RecordedPlacementSchema>>

export function getRecordedPlacement(member: RecordMember): RecordedPlacement {
  const { name, dc, rack, weight, tokens } = member
  return { name, dc, rack, weight, tokens: tokens.length }
}

interface RestoredState {
  /** Null for a new node. */
  readonly restored: ({ readonly hostId: HostId } & StoredMemberTable) | null
  readonly restoredRing: Pick<RestoredRing, 'record'>
  /** The node manifest, with the placement configured at the last start if that is known. */
  readonly manifest: { readonly place?: NodePlacement | undefined } | undefined
}

const PLACEMENT_SETTINGS = ['dc', 'rack', 'tokens'] as const

/**
 * Rejects only settings that changed since the last start and differ from the ring record. A member
 * whose settings already disagreed with the ring may start, and the doctor reports it.
 *
 * @param address this agent's advertised address
 * @throws {OperatorError} place.changed
 */
export function checkPlacementUnchanged(
  configured: NodePlacement,
  address: Address,
  { restored, restoredRing, manifest }: RestoredState,
): void {
  const { record } = restoredRing
  const previous = manifest?.place
  const member = restored && record && findRingMember(record.record, restored.hostId)
  if (!member || previous === undefined) return
  const recorded = getRecordedPlacement(member)
  const changed = listChanges(configured, previous, recorded)
  if (changed.length === 0) return
  const lookUp = lookUpInStoredTable(restored)
  const owner = record.record.members.find(
    (other) =>
      getLastKnownAddress(other, lookUp) === address &&
      listMismatches(configured, getRecordedPlacement(other)).length === 0,
  )
  throw owner === undefined
    ? placementChangedError(configured, recorded, changed)
    : swappedDirectoriesError(member, owner, address)
}

/**
 * Like `checkPlacementUnchanged`, without the state database.
 *
 * @param recorded undefined in the manifest of an older agent, whose last settings stand in for it
 * @throws {OperatorError} place.changed
 */
export function checkPlacementAgainstManifest(
  configured: NodePlacement & { readonly name: string },
  previous: NodePlacement,
  recorded: RecordedPlacement = {
    ...previous,
    name: getNodeName(configured),
    weight: tokenCountToWeight(previous.tokens),
  },
): void {
  const changed = listChanges(configured, previous, recorded)
  if (changed.length > 0) throw placementChangedError(configured, recorded, changed)
}

function listChanges(
  configured: NodePlacement,
  previous: NodePlacement,
  recorded: RecordedPlacement,
): (keyof NodePlacement)[] {
  return listMismatches(configured, recorded).filter((key) => configured[key] !== previous[key])
}

/** Running with swapped directories could put replicas that belong in two racks into one. */
function swappedDirectoriesError(
  { name }: RecordMember,
  owner: RecordMember,
  address: Address,
): OperatorError {
  return new OperatorError(
    'place.changed',
    `The data directory belongs to ${name}, but this agent was started with ` +
      `the name and address of ${owner.name} (${address}).`,
    `The two data directories may have been swapped. Start ${owner.name} with its own, ` +
      `which may be on the host of ${name}, and start ${name} with this one.`,
  )
}

function listMismatches(
  configured: NodePlacement,
  member: RecordedPlacement,
): (keyof NodePlacement)[] {
  return PLACEMENT_SETTINGS.filter((key) =>
    key === 'tokens'
      ? !matchesTokenSetting(
          { weight: member.weight, tokens: { length: member.tokens } },
          configured.tokens,
        )
      : configured[key] !== member[key],
  )
}

function placementChangedError(
  configured: NodePlacement,
  member: RecordedPlacement,
  changed: readonly (keyof NodePlacement)[],
): OperatorError {
  const recorded = { ...member, tokens: member.tokens || weightToTokenCount(member.weight) }
  const flags = (placement: NodePlacement): MessageText =>
    joinMessages(changed.map((key) => setting(key, placement[key])))
  const weight = tokenCountToWeight(configured.tokens) / 1000
  const isWeightChange = changed.join() === 'tokens' && weight > 0 && !isTieBreaker(member)
  const change = isWeightChange
    ? msg`To change its share of the data, then run ${command('reweight', member.name, weight)}.`
    : msg`To change the value, run ${command('decommission')} first, then start the node with an empty
        data directory and without ${setting('new')}.`
  return new OperatorError(
    'place.changed',
    msg`This node joined the ring with ${flags(recorded)}, but was started with ${flags(configured)}.`,
    msg`Start it with ${flags(recorded)}. ${change}`,
  )
}

/**
 * A node name may have 64 bytes. This leaves room for the number that tells instances on one
 * machine apart.
 */
const MAX_HOSTNAME_CHARS = 60

/** Returns the configured node name, or else the host name. */
export function getNodeName({ name }: { readonly name: string }): string {
  return name || hostname().slice(0, MAX_HOSTNAME_CHARS)
}
