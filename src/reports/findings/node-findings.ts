/** Findings about single nodes: liveness, membership, clocks, settings and services. */
import { formatList } from '../../base/text/format-list.ts'
import { command, msg, remoteCommand, setting } from '../../base/text/message.ts'
import { formatCount } from '../../base/text/quantity.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { BannedNode } from '../../cluster/record/record.ts'
import { describeBan } from '../../cluster/recovery-advice.ts'
import type { Instability } from '../stability.ts'
import {
  defineFinding,
  EXAMPLE_HOST_ID,
  formatDuration,
  shortId,
  withVerb,
  type NodeEvidence,
} from './definition.ts'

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

/** A setting whose default was in use, and the value that the agent took instead. */
export interface TakenDefault {
  readonly setting: 'bind' | 'api' | 'dataDir'
  readonly taken: string
  readonly used: string
}

/** It names no value, because one below the present value would cause more downs. */
const TOLERATE_SILENCE = msg`raise the silence that the cluster tolerates with
  ${command('config set phiAcceptablePause', 'MILLISECONDS')}`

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
    cause: ({ node, hostId, isNameShared }) =>
      `${node}${isNameShared ? ` (${hostId})` : ''} is down`,
    impact: 'A node that is down serves no requests and does not vote.',
    runbook: {
      examples: [{ node: 'n3', hostId: EXAMPLE_HOST_ID, isNameShared: false }],
      background:
        'Each range that the member stores has one replica fewer. The cluster does not stream ' +
        'those ranges to other nodes unless ' +
        '[`autoReplace`](replace.md#remove-dead-nodes-automatically) is on.',
      check:
        '`murmur explain n3` shows whether the process exited or stopped responding, and when. ' +
        'If it is only paused (state `T` in `ps`), `kill -CONT PID` is enough.',
      fix: [
        { do: 'start', nodes: ['n3'] },
        { do: 'reconnect', nodes: ['n3'], when: 'running' },
        'If n3 is permanently lost, [start a replacement](nodes.md#replace-a-dead-node) ' +
          'with the same `--dc` and `--rack`: ' +
          '`murmur agent --replace n3 --join FILE --data-dir EMPTY-DIR`',
        'As a last resort, run `murmur remove n3`. Data stored only on n3 is lost, and n3 ' +
          'cannot rejoin with its disk',
      ],
    },
  }),

  'datacenter.down': defineFinding<{ readonly dc: string; readonly nodes: readonly string[] }>({
    summary: 'all members of a datacenter are down',
    critical: false,
    cause: ({ dc, nodes }) => `Datacenter ${dc} is down: ${formatList(nodes)}`,
    impact: 'Requests that need the replicas of that datacenter fail.',
    runbook: {
      examples: [{ dc: 'dc2', nodes: ['n4', 'n5', 'n6'] }],
      check: '`murmur status` on a host in that datacenter shows whether its agents are running.',
      fix: [
        'Start or reconnect them. If they are lost, [remove the ' +
          'datacenter](datacenters.md#recover-from-a-lost-datacenter)',
      ],
    },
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
    runbook: {
      examples: [{ node: 'n3', secondsLeft: 240 }],
      background:
        'If you turn the setting off to gain time, turn it on again when the node is back.',
      check:
        '`murmur config get autoReplaceAfter` shows how long a member may stay down before it ' +
        'is removed.',
    },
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
    runbook: {
      examples: [{ node: 'n3', epoch: 11, ringEpoch: 12 }],
      check: "`murmur describecluster` shows each node's epoch.",
    },
  }),

  'node.outside': defineFinding<NonMember>({
    summary: 'a node is not a member of the ring',
    critical: false,
    cause: describeNonMember,
    impact: 'The node owns no ranges.',
    runbook: {
      examples: [{ node: 'n9', reason: 'not-joined', isDown: false }],
      check: 'The finding or `murmur moves` shows the obstacle.',
      fix: [
        "If the ring rejected the node, correct the node's settings and restart it",
        "If the node's request to join was cancelled before the join had started, just " +
          'restart the node',
        "If the node is too old for the ring's [feature level](upgrade.md#feature-levels), " +
          'upgrade it',
        "If the node's data directory is stale, start the node with an empty one",
        'If the node is permanently lost, run `murmur forget n9`',
      ],
    },
  }),

  'node.banned': defineFinding<
    NodeEvidence & Omit<BannedNode, 'name'> & { readonly isDown: boolean }
  >({
    summary: 'a decommissioned or removed node is still running or still listed',
    critical: false,
    cause: (evidence) =>
      `${evidence.node} is ${evidence.isDown ? 'still listed' : 'still running'}: ${describeBan('it', evidence)}`,
    impact: 'The node owns no ranges and cannot rejoin with its data directory.',
    runbook: {
      examples: [{ node: 'n9', hostId: EXAMPLE_HOST_ID, as: 'removed', epoch: 12, isDown: false }],
      background:
        'Its disk may still hold rows that the cluster has deleted since. A node is also banned ' +
        'if its join had started and was then cancelled.',
      check: '`murmur describecluster` lists banned nodes.',
      fix: [
        'Stop the agent. To reuse the host, run `murmur agent --join FILE --data-dir EMPTY-DIR`',
        'If the node is stopped but still listed, run `murmur forget n9`',
      ],
    },
  }),

  'node.stalled': defineFinding<{
    readonly pauses: number
    readonly longestMs: number
    /** Present if short pauses are the reason. The other fields then describe the last minute. */
    readonly pausedShare?: number
  }>({
    summary: 'the process of a node pauses repeatedly',
    critical: false,
    cause: ({ pauses, longestMs, pausedShare }) =>
      pausedShare === undefined
        ? `The process paused ${pauses} times in 5 minutes, for up to ${(longestMs / 1000).toFixed(1)} s`
        : `The process could not run for at least ${Math.round(100 * pausedShare)}% of a minute`,
    impact: 'Requests to the node are delayed, and other nodes may mark it down.',
    steps: ({ pausedShare }) => [
      'Check the CPU load, memory and swap of its host, and whether its virtual machine is being paused',
      'Reserve memory and CPU for the agent',
      pausedShare === undefined
        ? msg`If you cannot prevent the pauses, and they get the node marked down, ${TOLERATE_SILENCE}`
        : '',
    ],
    runbook: {
      examples: [{ pauses: 3, longestMs: 2400 }],
      background:
        'The finding appears after three pauses of at least a second within five minutes. It ' +
        'also appears if pauses of at least 0.1 s fill over half of a minute, and then lasts ' +
        'until they fill less than 40%. No pause counts for more than 5 s of that minute. The ' +
        'finding is updated once a minute. The node detects pauses with its own timers, so the ' +
        'network is not the cause. Virtual machines pause during migration and snapshots, and ' +
        'an application that embeds the agent pauses it by blocking the event loop. A longer ' +
        'tolerated silence [has a cost](detection.md#tune-the-detector).',
      check:
        "Look for the event `node.stalled` in the node's log, which has the longer pauses. In " +
        '`vmstat 1`, look at the run queue (`r`), steal time (`st`) and swapping (`si`, `so`).',
    },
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
      msg`If it was only paused or cut off, and you cannot prevent that, ${TOLERATE_SILENCE}`,
    ],
    runbook: {
      examples: [{ node: 'n3', failures: 3, suspicions: 0 }],
      background:
        'A member is unstable while it has had three incidents in the last five minutes. An ' +
        'incident is a crash, a silence for which it was marked down, a restart that it did not ' +
        'announce, or a suspicion that it refuted. A few suspicions within 15 s count as one, ' +
        'once 15 s have passed without another. A silence does not count if the node that reports ' +
        'it has itself had such trouble with more members. A graceful stop is announced directly to ' +
        'only 64 members, so in a larger cluster the others may count it too. If all incidents ' +
        'were suspicions, the finding is [member.suspected](#membersuspected) instead.',
      check:
        "On the member's host, look for the out-of-memory killer with `journalctl -k`, and " +
        "compare the agent's memory with the [sizing advice](production.md#sizing).",
    },
  }),

  'log.unwritable': defineFinding<LogFileProblem>({
    summary: 'a node cannot write or rotate its log file',
    critical: false,
    cause: ({ action, path, error }) => `Cannot ${action} the log file ${path}: ${error}`,
    impact: 'Log lines may be lost, or the file may fill the disk.',
    steps: () => [
      "Make the file and its directory writable by the agent's user, and check the free disk space. The agent retries without a restart",
    ],
    runbook: {
      examples: [
        { action: 'write', path: '/var/log/murmur/agent.log', error: 'permission denied' },
      ],
      background: 'Meanwhile the node keeps up to 1 MiB of log lines in memory.',
      check:
        'If you use logrotate, check that its `create` directive gives the new file to the ' +
        "agent's user.",
    },
  }),

  'settings.conflict': defineFinding<{ readonly conflicts: readonly string[] }>({
    summary: 'the settings of a node contradict each other',
    critical: false,
    cause: ({ conflicts }) => `Settings contradict each other: ${conflicts.join('; ')}`,
    impact: 'At least one of these settings does not have its documented effect.',
    steps: () => [
      'Correct the settings, and restart the agent',
      msg`If ${command('config get')} lists one of them, change that cluster-wide value instead`,
    ],
    runbook: {
      examples: [{ conflicts: ['minProbeTimeout (800) is above maxProbeTimeout (500)'] }],
      check: "Run `murmur agent --check` with the node's configuration.",
    },
  }),

  'default.taken': defineFinding<{ readonly defaults: readonly TakenDefault[] }>({
    summary: 'an agent has met no peer, and its default port or data directory was taken',
    critical: false,
    cause: ({ defaults }) =>
      defaults.map(({ taken, used }) => `${taken} is taken, so the agent uses ${used}`).join('; '),
    impact: 'Seeds, firewall rules and commands that assume the default do not reach this agent.',
    steps: () => [
      'Stop the program that uses the default, and restart the agent',
      "Alternatively, put the port in use into the other agents' seeds, and open it",
    ],
    runbook: {
      examples: [{ defaults: [{ setting: 'bind', taken: '0.0.0.0:7946', used: '0.0.0.0:7947' }] }],
      check: '`murmur info` shows its address.',
    },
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
    runbook: {
      examples: [
        { node: 'n3', hostIds: [EXAMPLE_HOST_ID, '8f2a9f05-a195-4196-b01f-78964be5909b'] },
      ],
      background:
        'If a node lost its data directory and joined again under the same name, the ring lists ' +
        'it twice, and the old entry is down. For that entry, see [node.down](#nodedown).',
      check: '`murmur status` lists the host IDs.',
    },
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
    runbook: {
      examples: [
        {
          datacenters: [
            { dc: 'dc1', nodes: ['n1', 'n2'] },
            { dc: 'DC1', nodes: ['n3'] },
          ],
        },
      ],
      check: '`murmur status` lists the datacenters, and `murmur keyspace list` their replicas.',
    },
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
    runbook: {
      examples: [{ dc: 'dc1', nodes: ['n4'], usedDatacenters: ['east'] }],
      background:
        'This is expected while you add or retire a datacenter. Otherwise, a node was probably ' +
        'started without `--dc`.',
      check: '`murmur status` lists the datacenters, and `murmur keyspace list` their replicas.',
    },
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
    runbook: {
      examples: [{ node: 'n3', mismatches: [{ setting: 'rack', configured: 'r2', inRing: 'r1' }] }],
      background:
        'If you change one of these settings on a member, its agent does not start, but [exits ' +
        'with code 5](cli.md#exit-codes). The finding is about a member that starts ' +
        'nevertheless: it already ran with these values, or its data directory does not record ' +
        'the values of its last start.',
      check: "`murmur status` shows the ring's values.",
      fix: [
        { do: 'restart', node: 'n3', flags: ['--rack', 'r1'] },
        "If two nodes have each other's data directories, swap them back instead",
      ],
    },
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
    runbook: {
      examples: [
        {
          setting: 'profile',
          value: 'wan',
          nodes: ['n3'],
          usualValue: 'lan',
          usualNodes: ['n1', 'n2'],
        },
      ],
      background:
        'All agents should have the same `profile`, and the same settings for ' +
        '[gossip](settings.md#gossip-and-failure-detection) and for [ring ' +
        'changes](settings.md#ring-changes). Of those, only `historyBytes`, `historyEpochs` and ' +
        '`maxMetadataBytes` may differ. You can ignore the finding while you change a setting ' +
        "on one agent after another. A [cluster-wide value](detection.md#tune-the-detector) counts in place of each agent's own. [Members that run no agent](membership.md) are not " +
        'compared.',
      check: '`murmur info` on an agent shows the values in effect.',
      fix: [{ do: 'restart', node: 'n3', flags: ['--profile', 'lan'] }],
    },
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
    runbook: {
      examples: [{ node: 'n3', aheadMs: 300_000, isPair: false }],
      background:
        'The finding is critical if the difference is more than an hour. An agent that is cut ' +
        'off keeps applying the last correction that it measured. In a small cluster, the ' +
        'finding can name the wrong node: two nodes cannot tell which of their clocks is wrong, ' +
        'and a host whose agent has restarted at several addresses in the last 15 minutes ' +
        'counts several times. In a larger cluster, the finding can take minutes to clear.',
      check: 'Run `timedatectl` on the host.',
    },
  }),

  'clock.refused': defineFinding<NodeEvidence & { readonly aheadMs: number }>({
    summary: 'a node is ignored because it started with a clock more than a year ahead',
    critical: true,
    cause: ({ node, aheadMs }) => `${node} started with a clock ${formatDuration(aheadMs)} ahead`,
    impact: 'The other nodes ignore this node.',
    steps: () => ['Correct its clock. It then rejoins automatically'],
    runbook: {
      examples: [{ node: 'n3', aheadMs: 400 * 24 * HOUR_MS }],
      background: 'If the node is gone, the finding clears after 15 minutes.',
      check: 'Run `timedatectl` on its host.',
    },
  }),

  'members.full': defineFinding<NodeEvidence & { readonly maxMembers: number }>({
    summary: 'the member table of a node is full',
    critical: false,
    cause: ({ node, maxMembers }) => `${node} has reached its limit of ${maxMembers} members`,
    impact: 'No further agent or gossip-only member can join.',
    steps: () => [msg`Raise ${setting('maxMembers')} on every agent and gossip-only member`],
    runbook: {
      examples: [{ node: 'n3', maxMembers: 1000 }],
      background: 'Members that have left count too, until they are forgotten.',
      check: '`murmur gossipinfo` lists the members.',
    },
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
    runbook: {
      examples: [{ requiredLevel: 16, supportedLevel: 15, ringEpoch: 12, epoch: 11 }],
      check: 'Run `murmur version` on its host, and `murmur describecluster` on another.',
    },
  }),

  'service.failing': defineFinding<{
    readonly instances: readonly string[]
    /** The services that have no healthy instance on any node. */
    readonly unavailable: readonly string[]
    /** The output of the first failing check. */
    readonly output: string
    /** True if `output` is the agent's own reason, such as a closed port. */
    readonly isAgentText?: true
  }>({
    summary: 'a service instance fails its health check',
    critical: ({ unavailable }) => unavailable.length > 0,
    cause: ({ instances, unavailable, output }) => {
      const outage =
        unavailable.length === 0
          ? ''
          : `, and no instance of ${formatList(unavailable, 'or')} is up`
      return `${withVerb(instances)} unhealthy${outage}: ${output}`
    },
    impact: 'Service discovery does not return unhealthy instances.',
    steps: () => [
      msg`Read the check output in ${command('services')} and the log of the service`,
      'Restart the service, or correct its check',
    ],
    runbook: {
      examples: [{ instances: ['web'], unavailable: [], output: 'connection refused' }],
      background:
        "Either the instance's port is closed, or its [check](services.md#health-checks) fails, " +
        'or the instance is still starting after a minute. The finding is critical if no other ' +
        'instance is up.',
      fix: [
        "If the service no longer exists, remove it from the agent's configuration or run " +
          '`murmur service remove ID`',
      ],
    },
  }),
}
