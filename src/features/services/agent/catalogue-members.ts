/** What the catalogue shows of each member. It is decoded again only when that has changed. */
import {
  findMetadataValue,
  SERVICES_METADATA_KEY,
  UNHEALTHY_SERVICES_METADATA_KEY,
} from '../../../base/metadata-keys.ts'
import { hasSameItems } from '../../../base/collections/same-items.ts'
import { buildHostView } from '../../../gossip/build-view.ts'
import { SELF, type MemberIndex, type ReadonlyMemberTable } from '../../../gossip/table/members.ts'
import type { MemberView } from '../../../gossip/view.ts'
import { getMemberHealth } from '../../../reports/metadata/service-health-metadata.ts'
import {
  listMemberServices,
  type DetailedServiceInstance,
} from '../../../reports/service-instances.ts'

/** A member that has not left or been removed. */
export interface CatalogueNode extends Pick<
  MemberView,
  'name' | 'hostId' | 'address' | 'dc' | 'rack'
> {
  readonly isDown: boolean
  readonly isSelf: boolean
  /** The reason, if the node is in maintenance mode. */
  readonly maintenance: string | undefined
}

export interface CatalogueMember {
  readonly node: CatalogueNode
  readonly isGone: boolean
  readonly instances: readonly DetailedServiceInstance[]
  /** Keyed by lowercase service name. */
  readonly byName: ReadonlyMap<string, readonly DetailedServiceInstance[]>
}

/** By member index. An index that is not in use has no member. */
export type CatalogueMembers = readonly (CatalogueMember | undefined)[]

interface Reading {
  /** The entry of the member table that was read. */
  readonly entry: readonly unknown[]
  /** The parts of that entry on which `member` depends. */
  readonly inputs: readonly unknown[]
  readonly member: CatalogueMember
}

export class CatalogueMemberReader {
  /** By member index, and so bounded by the member table. */
  private readings: readonly (Reading | undefined)[] = []

  /** Returns the same object for a member as last time, unless it now shows something else. */
  read(table: ReadonlyMemberTable): CatalogueMembers {
    this.readings = Array.from({ length: table.end }, (_, index) =>
      table.has(index) ? readMember(table, index, this.readings[index]) : undefined,
    )
    return this.readings.map((reading) => reading?.member)
  }
}

function readMember(
  table: ReadonlyMemberTable,
  index: MemberIndex,
  previous: Reading | undefined,
): Reading {
  const entry = [table.identity(index), table.state(index), table.metadata(index)]
  if (previous && hasSameItems(previous.entry, entry)) return previous
  const view = buildHostView(table, index)
  const { name, hostId, address, dc, rack, facts } = view
  const isDown = view.liveness === 'down'
  const isGone = view.gone !== null
  const inputs = [
    ...[name, hostId, address, dc, rack, isDown, isGone],
    findMetadataValue(facts, SERVICES_METADATA_KEY),
    findMetadataValue(facts, UNHEALTHY_SERVICES_METADATA_KEY),
  ]
  if (previous && hasSameItems(previous.inputs, inputs)) return { ...previous, entry }
  const maintenance = getMemberHealth(view).nodeMaintenance
  const node = { name, hostId, address, dc, rack, isDown, isSelf: index === SELF, maintenance }
  const instances = listMemberServices(view)
  const byName = Map.groupBy(instances, (each) => each.name.toLowerCase())
  return { entry, inputs, member: { node, isGone, instances, byName } }
}
