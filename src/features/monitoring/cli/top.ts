/**
 * Implements `murmur top`: a live terminal view of the cluster as one agent sees it, with keys to
 * sort and scroll.
 */
import { escapeDeep } from '../../../base/text/escape-text.ts'
import type { ClusterStatus, NodeStatus } from '../../../reports/status.ts'
import { callAgent, callAgentWithBody, shortUrl } from '../../../cli/client/api.ts'
import { createTargetChooser } from '../../../cli/client/target.ts'
import { createColours, type CommandContext, printLine } from '../../../cli/command-context.ts'
import { SORT_ORDERS, listPresentNodes, type SortKey } from './top-nodes.ts'
import { renderTop, type TopDetails, type TopView } from './top-layout.ts'
import { watchCluster, UNKNOWN_CLUSTER } from '../../../cli/layout/cluster-watcher.ts'
import { Screen } from '../../../cli/terminal/screen.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import { printResult } from '../../../cli/queries/print-response.ts'

/**
 * For at most this many nodes that are not up, the view fetches since when. Each costs one request
 * per refresh.
 */
const MAX_EXPLAINED_NODES = 8
const CLOCK_TICK_MS = 1000
/** q and Ctrl-C, which arrives as an ordinary key in raw mode. */
const QUIT_KEYS: ReadonlySet<string> = new Set(['q', '\u0003'])
/** How many nodes the arrow and page keys scroll by. */
const SCROLL_STEPS: Readonly<Record<string, number>> = {
  '\u001b[A': -1,
  '\u001b[B': 1,
  '\u001b[5~': -10,
  '\u001b[6~': 10,
}

/**
 * Shows the cluster until q or Ctrl-C, or prints it once if the output is not a terminal.
 */
export async function showTop(options: QueryOptions, context: CommandContext): Promise<void> {
  const choose = createTargetChooser(options.api, context)
  const url = choose()
  if (options.json) {
    printResult(await fetchRawResponses(url), [], options, context)
    return
  }
  const status = escapeDeep(await callAgent(url, 'GET /v1/status', {}))
  const order = { order: 's', isReversed: false, scrollOffset: 0 } as const
  const view = {
    ...order,
    style: context.out.style,
    cluster: UNKNOWN_CLUSTER,
    details: undefined,
    now: context.wallTime(),
  }
  if (context.out.terminal) return showLiveView(view, choose, context)
  const cluster = { ...UNKNOWN_CLUSTER, status, agentAddress: shortUrl(url) }
  const details = await fetchTopDetails(url, status)
  const colours = createColours(context)
  const now = context.wallTime()
  const lines = renderTop({ ...view, cluster, details, now }, Infinity, Infinity, colours)
  printLine(context.out, lines.join('\n'))
}

/**
 * Fetches the raw responses for --json. Locks are omitted, since `murmur locks --json` lists them
 * all.
 */
async function fetchRawResponses(url: string): Promise<Readonly<Record<string, unknown>>> {
  const [status, doctor, moves] = await Promise.all(
    (['GET /v1/status', 'GET /v1/doctor', 'GET /v1/moves'] as const).map(
      async (route) => (await callAgentWithBody(url, route, {})).body,
    ),
  )
  return { status, doctor, moves }
}

/**
 * Fetches the data shown besides the status.
 * @throws {CommandFailure} if the agent does not respond
 */
async function fetchTopDetails(
  url: string,
  status: ClusterStatus,
  stop?: AbortSignal,
): Promise<TopDetails> {
  const notUp = listPresentNodes(status).filter(({ liveness }) => liveness !== 'up')
  const callOptions = { signal: stop }
  // The view matters most while nodes are down, so a failed request only omits that node's time.
  const fetchSince = async ({ hostId }: NodeStatus): Promise<[string, number | null]> => {
    const request = callAgent(url, 'GET /v1/explain/:node', { node: hostId }, callOptions)
    return [hostId, (await request.catch(() => undefined))?.since ?? null]
  }
  const [doctor, moves, { locks }, notUpSince] = await Promise.all([
    callAgent(url, 'GET /v1/doctor', {}, callOptions),
    callAgent(url, 'GET /v1/moves', {}, callOptions),
    // This request fails without a ring, in which case there are no locks, or without a quorum of
    // voters, which the doctor reports.
    callAgent(url, 'GET /v1/locks', {}, callOptions).catch(() => ({ locks: [] })),
    Promise.all(notUp.slice(0, MAX_EXPLAINED_NODES).map(fetchSince)),
  ])
  return escapeDeep({ doctor, moves, locks, notUpSince })
}

/** Redraws the view whenever the cluster changes, until the user quits. */
async function showLiveView(
  initial: TopView,
  chooseAgent: () => string,
  context: CommandContext,
): Promise<void> {
  let view = initial
  const stop = new AbortController()
  const screen = new Screen(context)
  const colours = createColours(context)
  const paint = (changes: Partial<TopView>): void => {
    view = { ...view, ...changes, now: context.wallTime() }
    screen.show((columns, rows) => renderTop(view, columns, rows, colours))
  }
  const unsubscribers = [
    context.onStop(() => stop.abort()),
    context.onKey((key) => (QUIT_KEYS.has(key) ? stop.abort() : paint(applyKey(view, key)))),
  ]
  const clock = setInterval(() => paint({}), CLOCK_TICK_MS)
  try {
    await watchCluster({
      chooseAgent,
      stop: stop.signal,
      onChange: (cluster) => paint({ cluster }),
      fetchDetails: async (url, status) =>
        paint({ details: await fetchTopDetails(url, status, stop.signal) }),
    })
  } finally {
    clearInterval(clock)
    for (const each of unsubscribers) each()
    screen.close()
  }
}

/** Returns the changes to the view that a key press causes. */
function applyKey(
  { order, isReversed, scrollOffset, cluster }: TopView,
  key: string,
): Partial<TopView> {
  const last = (cluster.status === undefined ? 1 : listPresentNodes(cluster.status).length) - 1
  const step = SCROLL_STEPS[key]
  if (step !== undefined) return { scrollOffset: Math.min(Math.max(scrollOffset + step, 0), last) }
  if (!isSortKey(key)) return {}
  return { order: key, isReversed: key === order && !isReversed, scrollOffset: 0 }
}

function isSortKey(key: string): key is SortKey {
  return Object.hasOwn(SORT_ORDERS, key)
}
