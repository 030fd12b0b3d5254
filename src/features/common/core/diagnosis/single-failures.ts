/**
 * Works out what the loss of any one node, rack or datacenter would stop, if everything else is up.
 * The doctor reports this for a running cluster, and `murmur plan failures` for a topology file.
 */
import { formatList } from '../../../../base/format-list.js'
import { groupBy } from '../../../../base/group-by.js'
import type { Member } from '../../../../ring/member.js'
import { getPlacement, type Placement } from '../../../../ring/placement.js'
import { getTokenRing } from '../../../../cluster/plan/layout.js'
import { getRingVoters, majority, type RingRecord } from '../../../../cluster/record/record.js'

export interface NamedMember extends Member {
  readonly name: string
}

export interface ClusterLayout {
  readonly members: readonly NamedMember[]
  /** Member IDs. */
  readonly ringVoters: readonly string[]
  /** Member IDs. Empty if the cluster has no locks. */
  readonly lockVoters: readonly string[]
  readonly keyspaces: readonly { readonly name: string; readonly placement: Placement }[]
}

const CONSISTENCY_LEVELS = ['ONE', 'LOCAL_QUORUM', 'QUORUM'] as const
type AffectedLevel = (typeof CONSISTENCY_LEVELS)[number]

export interface SingleFailure {
  readonly kind: 'datacenter' | 'rack' | 'node'
  /** A rack is named `DATACENTER/RACK`. */
  readonly name: string
  readonly stopsRingChanges: boolean
  readonly stopsLocks: boolean
  /**
   * The consistency levels that fail for some range. LOCAL_QUORUM is listed only if it fails in a
   * datacenter that is still running.
   */
  readonly keyspaces: readonly {
    readonly name: string
    readonly levels: readonly AffectedLevel[]
  }[]
}

/** Members that can fail together. */
interface FailureDomain extends Pick<SingleFailure, 'kind' | 'name'> {
  readonly members: readonly NamedMember[]
}

export function toClusterLayout(record: RingRecord): ClusterLayout {
  const members = record.members.filter(({ state }) => state !== 'joining')
  return {
    members: members.map(({ hostId, name, dc, rack }) => ({ id: hostId, name, dc, rack })),
    ringVoters: getRingVoters(record).map(({ hostId }) => hostId),
    lockVoters: record.locks?.voters ?? [],
    keyspaces: record.keyspaces.map(({ name, replication }) => ({
      name,
      placement: getPlacement(getTokenRing(record), replication),
    })),
  }
}

/** Returns the failures that would stop something: datacenters first, then racks, then nodes. */
export function findHarmfulFailures(layout: ClusterLayout): SingleFailure[] {
  const domains = listFailureDomains(layout.members)
  const domainsByMember = groupBy(
    domains.flatMap((domain) => domain.members.map(({ id }) => ({ id, domain }))),
    ({ id }) => id,
  )
  /** Returns the domains whose loss leaves fewer than `needed` of these members. */
  const findCriticalDomains = (
    ids: readonly string[],
    needed = majority(ids.length),
  ): FailureDomain[] => {
    const losses = new Map<FailureDomain, number>()
    for (const { domain } of ids.flatMap((id) => domainsByMember.get(id) ?? []))
      losses.set(domain, (losses.get(domain) ?? 0) + 1)
    return [...losses].filter(([, lost]) => ids.length - lost < needed).map(([domain]) => domain)
  }
  const forRing = findCriticalDomains(layout.ringVoters)
  const forLocks = findCriticalDomains(layout.lockVoters)
  const byKeyspace = layout.keyspaces.map(({ name, placement }) => ({
    name,
    critical: findDomainsByLevel(placement, findCriticalDomains),
  }))
  return domains
    .map((domain): SingleFailure => ({
      kind: domain.kind,
      name: domain.name,
      stopsRingChanges: forRing.includes(domain),
      stopsLocks: forLocks.includes(domain),
      keyspaces: byKeyspace
        .map(({ name, critical }) => ({
          name,
          levels: CONSISTENCY_LEVELS.filter((level) => critical[level].has(domain)),
        }))
        .filter(({ levels }) => levels.length > 0),
    }))
    .filter(
      (failure) => failure.stopsRingChanges || failure.stopsLocks || failure.keyspaces.length > 0,
    )
}

/**
 * Omits a domain that has the same members as another one, such as the only rack of a datacenter.
 * Also omits the whole cluster, whose loss stops everything.
 */
function listFailureDomains(members: readonly NamedMember[]): FailureDomain[] {
  const datacenters = groupBy(members, ({ dc }) => dc)
  const racks = [...datacenters].flatMap(([dc, inDatacenter]) =>
    [...groupBy(inDatacenter, ({ rack }) => `${dc}/${rack}`)].filter(
      ([, inRack]) => inRack.length > 1 && inRack.length < inDatacenter.length,
    ),
  )
  const nodes = members.filter(({ dc }) => datacenters.get(dc)?.length !== 1)
  const domains: FailureDomain[] = [
    ...[...datacenters].map(([name, group]) => ({
      kind: 'datacenter' as const,
      name,
      members: group,
    })),
    ...racks.map(([name, group]) => ({ kind: 'rack' as const, name, members: group })),
    ...nodes.map((node) => ({ kind: 'node' as const, name: node.name, members: [node] })),
  ]
  return domains.filter((domain) => domain.members.length < members.length)
}

function findDomainsByLevel(
  placement: Placement,
  findCriticalDomains: (ids: readonly string[], needed?: number) => FailureDomain[],
): Record<AffectedLevel, ReadonlySet<FailureDomain>> {
  const critical = {
    ONE: new Set<FailureDomain>(),
    LOCAL_QUORUM: new Set<FailureDomain>(),
    QUORUM: new Set<FailureDomain>(),
  }
  for (let position = 0; position < placement.ring.size; position++) {
    const replicas = placement.replicasAt(position)
    const ids = replicas.map(({ id }) => id)
    for (const domain of findCriticalDomains(ids, 1)) critical.ONE.add(domain)
    for (const domain of findCriticalDomains(ids)) critical.QUORUM.add(domain)
    const localGroups = [...groupBy(replicas, ({ dc }) => dc).values()]
    // With replicas in only one datacenter, LOCAL_QUORUM is the same as QUORUM.
    for (const group of localGroups.length > 1 ? localGroups : [])
      for (const domain of findCriticalDomains(group.map(({ id }) => id)))
        if (domain.kind !== 'datacenter') critical.LOCAL_QUORUM.add(domain)
  }
  return critical
}

/** The fields of a `SingleFailure` as any version of the API may send them. */
interface ReportedFailure extends Pick<SingleFailure, 'name' | 'stopsRingChanges' | 'stopsLocks'> {
  readonly kind: string
  readonly keyspaces: readonly { readonly name: string; readonly levels: readonly string[] }[]
}

/**
 * Returns one sentence for each group of failures that are of one kind and have the same effect.
 */
export function describeFailures(failures: readonly ReportedFailure[]): string[] {
  const described = failures.map((failure) => ({ ...failure, effect: describeEffect(failure) }))
  return [...groupBy(described, ({ kind, effect }) => `${kind} ${effect}`).values()].flatMap(
    (group) =>
      group.slice(0, 1).map(({ kind, effect }) => {
        const names = formatList(group.map(({ name }) => name))
        return `Losing ${group.length === 1 ? kind : `any one of the ${kind}s`} ${names} would stop ${effect}.`
      }),
  )
}

function describeEffect({ stopsRingChanges, stopsLocks, keyspaces }: ReportedFailure): string {
  const requests = [...groupBy(keyspaces, ({ levels }) => formatList(levels))].map(
    ([levels, group]) => `requests at ${levels} in ${formatList(group.map(({ name }) => name))}`,
  )
  return formatList([
    ...(stopsRingChanges ? ['ring changes'] : []),
    ...(stopsLocks ? ['locks'] : []),
    ...requests,
  ])
}
