/** What `murmur local up` suggests to try next. */
import { splitAddress } from '../../../base/address.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { readLocalState } from '../../../cli/client/local-cluster-state.ts'
import type { ClusterStatus } from '../../../reports/status.ts'
import { formatApiFlag, listActiveAgents, listRunningAgents } from './cluster.ts'
import { layOutHints, type Hint } from './hint-layout.ts'
import { formatDirFlag, getInvocationName } from './invocation.ts'

/** The ownership of a cluster without a ring comes from random tokens, which a bootstrap replaces. */
export function formatProvisionalNote(status: ClusterStatus | undefined): string[] {
  return status?.epoch === null ? ['There is no ring yet, so the ownership is provisional.'] : []
}

interface HintOptions {
  readonly dir: string
  readonly cwd: string
  readonly columns: number
  /** Whether the cluster outlives the command, so that the user must stop it. */
  readonly isDetached: boolean
}

/**
 * Returns commands that lead through the ring, a join, a silent node and a simulation. They follow the
 * cluster's state, so that each works when it is shown.
 */
export function formatHints(
  status: ClusterStatus | undefined,
  { dir, cwd, columns, isDetached }: HintOptions,
): string[] {
  const dirFlag = formatDirFlag(dir, cwd)
  const apiFlag = formatApiFlag(dir, cwd)
  const active = listActiveAgents(dir)
  const down = status?.nodes
    .filter(({ liveness, state }) => liveness === 'down' && state !== 'left')
    .map(({ name }) => name)
    .sort(compareNatural)[0]
  // The only agent is not paused, because none would be left to detect it.
  const node = down ?? active.slice(1, 3).at(-1)?.name
  const pause: Hint = [`local pause ${node}${dirFlag}`, 'silence a node']
  const phi: Hint = [`failuredetector${apiFlag}`, 'see the suspicion (phi) of each node']
  const explain: Hint = [`explain ${node}${apiFlag}`, 'ask the others why it is down']
  const bringBack: Hint = listRunningAgents(dir).some(({ name }) => name === down)
    ? [`local resume ${node}${dirFlag}`, 'let it continue']
    : [`local restart ${node}${dirFlag}`, 'restart it with the same identity']
  const hasRows = readLocalState(dir)?.sample !== undefined
  const add: Hint = [
    `local add${dirFlag}`,
    hasRows ? 'add a node, and watch ranges move' : 'add a node',
  ]
  const stop: Hint = [`local down${dirFlag}`, 'stop the cluster']
  const hints: Hint[] = [
    status?.epoch === null
      ? [`cluster bootstrap${apiFlag}`, 'agree on a ring']
      : [`ring --draw${apiFlag}`, 'see which node owns which ranges'],
    ...(down === undefined ? [add] : []),
    ...(down !== undefined ? [explain, bringBack] : node !== undefined ? [pause, phi] : []),
    ['simulate convergence', 'simulate how fast gossip spreads'],
    ...(isDetached ? [stop] : []),
  ]
  const api = active[0]?.api ?? ''
  return [
    'Try in another terminal:',
    ...layOutHints(hints, getInvocationName(), columns),
    ...(splitAddress(api) === undefined ? [] : [`Dashboard: http://${api}/`]),
  ]
}
