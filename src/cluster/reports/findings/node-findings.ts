/** Findings about single nodes: liveness, membership, clocks, settings and services. */
import { formatList } from '../../../base/format-list.js'
import { command, msg, remoteCommand, setting } from '../../../base/message.js'
import { formatCount } from '../../../base/quantity.js'
import type { HostId } from '../../../gossip/identity.js'
import type { BannedNode } from '../../record/record.js'
import { describeBan } from '../../recovery-advice.js'
import type { Instability } from '../stability.js'
import {
  defineFinding,
  formatDuration,
  shortId,
  withVerb,
  type NodeEvidence,
} from './definition.js'

const HOUR_MS = 3_600_000

/** Why an agent is not a member of the ring. */
type NonMember =
  /** Reported by a ring member. The other reasons are reported by the affected agent itself. */
  | (NodeEvidence & { readonly reason: 'not-joined'; readonly isDown: boolean })
  | { readonly reason: 'joining'; readonly members: readonly string[] }
  | { readonly reason: 'rejected'; readonly detail: string }
  | { readonly reason: 'ring-superseded'; readonly clusterId: string }
  | { readonly reason: 'empty-data-directory'; readonly member: string }

function describeNonMember(evidence: NonMember): string {
  switch (evidence.reason) {
    case 'not-joined':
      return `${evidence.node} is ${evidence.isDown ? 'down' : 'running'} and has not joined the ring`
    case 'joining':
      return `${withVerb(evidence.members, 'has', 'have')} a ring, which this agent has not joined yet`
    case 'rejected':
      return `Cannot join the ring: ${evidence.detail}`
    case 'ring-superseded':
      return `Ring ${shortId(evidence.clusterId)} has replaced the ring that this agent was joining`
    case 'empty-data-directory':
      return `The data directory is empty, but the agent at ${evidence.member} knows this host as a member of its cluster`
  }
}

/** A setting whose value at startup differs from the one in the ring record. */
export interface SettingMismatch {
  readonly setting: 'dc' | 'rack' | 'tokens'
  readonly configured: string | number
  readonly inRing: string | number
}

/** Why an agent cannot write or rotate its log file. */
export interface LogFileProblem {
  readonly action: 'write' | 'rotate'
  readonly path: string
  readonly error: string
}

export const NODE_FINDINGS = {
  'node.down': defineFinding<
    NodeEvidence & {
      readonly hostId: HostId
      readonly isNameShared: boolean
      /** Present if this agent uses the member's internal address, which may be wrong. */
      readonly internalAddress?: string
    }
  >({
    summary: 'a member is down',
    critical: false,
    // Version 0.1.0 of the CLI takes the name from the text before " is down".
    cause: ({ node, hostId, isNameShared }) =>
      `${node}${isNameShared ? ` (${hostId})` : ''} is down`,
    impact: 'A node that is down serves no requests and does not vote.',
  }),

  'datacenter.down': defineFinding<{ readonly dc: string; readonly nodes: readonly string[] }>({
    summary: 'all members of a datacenter are down',
    critical: false,
    cause: ({ dc, nodes }) => `Datacenter ${dc} is down: ${formatList(nodes)}`,
    impact: 'Requests that need the replicas of that datacenter fail.',
  }),

  'node.expiring': defineFinding<NodeEvidence & { readonly secondsLeft: number }>({
    summary: 'a member that is down will soon be removed by autoReplace',
    critical: false,
    cause: ({ node, secondsLeft }) => `autoReplace will remove ${node} in ${secondsLeft} s`,
    impact: 'A removed node cannot rejoin with its data.',
    steps: ({ node }) => [
      { do: 'start', nodes: [node] },
      { do: 'run', argv: ['murmur', 'config', 'set', 'autoReplace', 'false'], when: 'late' },
    ],
  }),

  'node.behind': defineFinding<
    NodeEvidence & { readonly epoch: number; readonly ringEpoch: number }
  >({
    summary: 'a node has an outdated ring record',
    critical: false,
    cause: ({ node, epoch, ringEpoch }) =>
      `${node} is at epoch ${epoch}; the ring is at ${ringEpoch}`,
    impact: 'Ring changes may wait for this node.',
    steps: () => [
      'Wait a minute: the node normally catches up within seconds',
      msg`If it does not, run ${remoteCommand('doctor')} on its host. Its disk may hang, or its
        version may be too old`,
    ],
  }),

  'node.outside': defineFinding<NonMember>({
    summary: 'a node is not a member of the ring',
    critical: false,
    cause: describeNonMember,
    impact: 'The node owns no ranges.',
  }),

  'node.banned': defineFinding<
    NodeEvidence & Omit<BannedNode, 'name'> & { readonly isDown: boolean }
  >({
    summary: 'a decommissioned or removed node is still running or still listed',
    critical: false,
    cause: (evidence) =>
      `${evidence.node} is ${evidence.isDown ? 'still listed' : 'still running'}: ${describeBan('it', evidence)}`,
    impact: 'The node owns no ranges and cannot rejoin with its data directory.',
  }),

  'node.stalled': defineFinding<{ readonly pauses: number; readonly longestMs: number }>({
    summary: 'the process of a node pauses repeatedly',
    critical: false,
    cause: ({ pauses, longestMs }) =>
      `The process paused ${pauses} times in 5 minutes, for up to ${(longestMs / 1000).toFixed(1)} s`,
    impact: 'Requests to the node are delayed, and other nodes may mark it down.',
    steps: () => [
      'Check the CPU load, memory and swap of its host, and whether its virtual machine is being paused',
    ],
  }),

  'node.unstable': defineFinding<NodeEvidence & Instability>({
    summary: 'a member fails repeatedly, as in a crash loop',
    critical: false,
    cause: ({ node, failures, suspicions }) =>
      `${node} has crashed or stopped responding ${formatCount(failures, 'time')} in 5 minutes` +
      (suspicions === 0 ? '' : `, and has refuted ${formatCount(suspicions, 'suspicion')}`),
    impact: 'No safe stop counts on the node, so its fellow replicas may have to keep running.',
    steps: ({ node }) => [
      msg`Run ${command('explain', node)} for the times`,
      "Read the agent's log and the kernel's log on its host. A lack of memory is a common cause",
    ],
  }),

  'log.unwritable': defineFinding<LogFileProblem>({
    summary: 'a node cannot write or rotate its log file',
    critical: false,
    cause: ({ action, path, error }) => `Cannot ${action} the log file ${path}: ${error}`,
    impact: 'Log lines may be lost, or the file may fill the disk.',
    steps: () => [
      "Make the file and its directory writable by the agent's user, and check the free disk space. The agent retries without a restart",
    ],
  }),

  'settings.conflict': defineFinding<{ readonly conflicts: readonly string[] }>({
    summary: 'the settings of a node contradict each other',
    critical: false,
    cause: ({ conflicts }) => `Settings contradict each other: ${conflicts.join('; ')}`,
    impact: 'At least one of these settings does not have its documented effect.',
    steps: () => ['Correct the settings, and restart the agent'],
  }),

  'name.shared': defineFinding<NodeEvidence & { readonly hostIds: readonly HostId[] }>({
    summary: 'several members have the same name',
    critical: false,
    cause: ({ node, hostIds }) =>
      `${hostIds.length} members are named ${node}: ${hostIds.join(', ')}`,
    impact: 'Commands cannot select these nodes by name.',
    steps: () => [
      'Use host IDs in commands',
      msg`Give each node a unique ${setting('name')} at its next restart`,
    ],
  }),

  'datacenter.case': defineFinding<{
    /** The spellings with their members. The first is the one that seems intended. */
    readonly datacenters: readonly { readonly dc: string; readonly nodes: readonly string[] }[]
  }>({
    summary: 'the names of two datacenters differ only in case',
    critical: false,
    cause: ({ datacenters }) =>
      `The datacenters ${datacenters.map(({ dc, nodes }) => `${dc} (${formatList(nodes)})`).join(' and ')} differ only in case`,
    impact:
      'They are separate datacenters, and a keyspace has replicas only in those that it names.',
    steps: ({ datacenters: [intended, ...others] }) => [
      msg`If they are meant to be one, take ${formatList(others.flatMap(({ nodes }) => nodes))} out
        of the ring with ${command('decommission')}, one at a time. Then start each with an empty
        data directory and ${setting('dc', intended?.dc ?? '')}`,
    ],
  }),

  'datacenter.unused': defineFinding<{
    readonly dc: string
    readonly nodes: readonly string[]
    /** The datacenters that have replicas. */
    readonly usedDatacenters: readonly string[]
  }>({
    summary: 'a datacenter has nodes with tokens, but no keyspace has replicas there',
    critical: false,
    cause: ({ dc, nodes }) =>
      `${withVerb(nodes)} in datacenter ${dc}, where no keyspace has replicas`,
    impact: 'The nodes of that datacenter store no data.',
    steps: ({ dc, nodes, usedDatacenters }) => [
      msg`If ${dc} is a new datacenter, give it replicas with ${command('keyspace alter')}`,
      msg`If the name is a mistake, take ${formatList(nodes)} out of the ring with
        ${command('decommission')}, one at a time. Then start each with an empty data directory and
        ${setting('dc', usedDatacenters.length === 1 ? usedDatacenters.join() : 'NAME')}`,
    ],
  }),

  'settings.differ': defineFinding<
    NodeEvidence & {
      readonly mismatches: readonly SettingMismatch[]
      /** The node whose data directory this node is running with. */
      readonly swappedWith?: string
    }
  >({
    summary: 'the datacenter, rack or token count of a member differs from the ring record',
    critical: false,
    cause: ({ node, mismatches, swappedWith }) => {
      const format = (side: 'configured' | 'inRing'): string =>
        mismatches.map((each) => setting(each.setting, each[side]).text).join(' ')
      const swap = swappedWith === undefined ? '' : `: it has the data directory of ${swappedWith}`
      return `${node} was started with ${format('configured')}, but joined with ${format('inRing')}${swap}`
    },
    impact: 'The new values are ignored: replicas are placed by the values in the ring record.',
  }),

  'settings.uneven': defineFinding<
    Partial<NodeEvidence> & {
      readonly setting: string
      readonly value: string
      readonly nodes: readonly string[]
      /** The value that most agents have. */
      readonly usualValue: string
      readonly usualNodes: readonly string[]
    }
  >({
    summary: 'agents differ in a setting that they should all share',
    critical: false,
    cause: ({ setting: name, value, nodes, usualValue, usualNodes }) =>
      `${withVerb(nodes, 'runs', 'run')} with ${setting(name, value).text}, but ${formatList(usualNodes)} with ${usualValue}`,
    impact: 'Agents may disagree on when a node is down, and the setting may not have its effect.',
  }),

  'clock.differs': defineFinding<
    NodeEvidence & {
      readonly aheadMs: number
      /** Whether only two clocks were compared, so that either may be the wrong one. */
      readonly isPair: boolean
    }
  >({
    summary: 'the clock of a node differs from most others by more than a minute',
    critical: ({ aheadMs }) => Math.abs(aheadMs) > HOUR_MS,
    cause: ({ node, aheadMs, isPair }) =>
      `The clock of ${node} is ${formatDuration(aheadMs)} ${aheadMs > 0 ? 'ahead of' : 'behind'} ` +
      (isPair ? "this agent's clock" : 'the others'),
    impact: 'Agents compensate with the median of their clocks, which needs a correct majority.',
    steps: ({ isPair }) => [
      ...(isPair ? ['Check the clocks of both hosts: either may be wrong'] : []),
      'Correct the clock and check NTP. No restart is needed',
    ],
  }),

  'clock.refused': defineFinding<NodeEvidence & { readonly aheadMs: number }>({
    summary: 'a node is ignored because it started with a clock more than a year ahead',
    critical: true,
    cause: ({ node, aheadMs }) => `${node} started with a clock ${formatDuration(aheadMs)} ahead`,
    impact: 'The other nodes ignore this node.',
    steps: () => [
      'If the node runs an older version than the others, upgrade it',
      'Correct its clock. It then rejoins automatically',
    ],
  }),

  'members.full': defineFinding<NodeEvidence & { readonly maxMembers: number }>({
    summary: 'the member table of a node is full',
    critical: false,
    cause: ({ node, maxMembers }) => `${node} has reached its limit of ${maxMembers} members`,
    impact: 'No further agent or gossip-only member can join.',
    steps: () => [msg`Raise ${setting('maxMembers')} on every agent and gossip-only member`],
  }),

  'program.too-old': defineFinding<{
    readonly requiredLevel: number
    readonly supportedLevel: number
    readonly ringEpoch: number
    /** The last epoch that this agent could read; null if it never joined. */
    readonly epoch: number | null
  }>({
    summary: 'the agent does not support the feature level of the ring',
    critical: true,
    cause: ({ requiredLevel, supportedLevel, ringEpoch }) =>
      `The ring uses feature level ${requiredLevel} (epoch ${ringEpoch}), but this agent supports only level ${supportedLevel}`,
    impact: ({ epoch }) =>
      epoch === null
        ? 'This agent cannot join.'
        : `This agent stays at epoch ${epoch} and rejects requests about the ring.`,
    steps: () => ['Upgrade this agent to the version that the other nodes run'],
  }),

  'service.failing': defineFinding<{
    readonly instances: readonly string[]
    /** The services that have no healthy instance on any node. */
    readonly unavailable: readonly string[]
    /** The output of the first failing check. */
    readonly output: string
  }>({
    summary: 'a service instance fails its health check',
    critical: ({ unavailable }) => unavailable.length > 0,
    cause: ({ instances, unavailable, output }) => {
      const outage =
        unavailable.length === 0
          ? ''
          : `, and no instance of ${formatList(unavailable, 'or')} is up`
      return `${withVerb(instances)} failing${outage}: ${output}`
    },
    impact: 'Service discovery does not return failing instances.',
    steps: () => [
      msg`Read the check output in ${command('services')} and the log of the service`,
      'Restart the service, or correct its check',
    ],
  }),
}
