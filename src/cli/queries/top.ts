/**
 * Implements `murmur top`: a live terminal view of the cluster as one agent sees it, with keys to
 * sort and scroll.
 */
import { allShown } from '../../base/shown.js'
import type { ClusterStatus } from '../../cluster/reports/status.js'
import { ask, asked, shortUrl } from '../client/api.js'
import { coloursFor, type CommandContext } from '../command-context.js'
import { ORDERS, present, type OrderKey } from '../layout/top-nodes.js'
import { topLines, type TopAnswers, type TopLook } from '../layout/top.js'
import { watchCluster } from '../layout/watching.js'
import { Screen } from '../terminal/screen.js'
import type { QueryOptions } from '../asking.js'

/**
 * For at most this many nodes that are not up, the view fetches since when. Each costs one request
 * per refresh.
 */
const MOST_AWAY = 8
const SECOND = 1000
/** q and Ctrl-C, which arrives as an ordinary key in raw mode. */
const ENDS: ReadonlySet<string> = new Set(['q', '\u0003'])
/** How many nodes the arrow and page keys scroll by. */
const STEPS: Readonly<Record<string, number>> = {
  '\u001b[A': -1,
  '\u001b[B': 1,
  '\u001b[5~': -10,
  '\u001b[6~': 10,
}

/**
 * Shows the cluster until q or Ctrl-C, or prints it once if the output is not a terminal.
 * @param choose returns the URL of the agent to query
 */
export async function showTop(
  choose: () => string,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const url = choose()
  const { api } = options
  if (options.json) {
    context.out.write(`${JSON.stringify(await rawFrom(url), null, 2)}\n`)
    return
  }
  const status = allShown(await ask(url, 'GET /v1/status', {}))
  if (context.out.terminal) return new Top(choose, api, context).run()
  const seen = { status, from: shortUrl(url), events: [], trouble: undefined }
  const order = { order: 's', isReversed: false, skipped: 0 } as const
  const look = { ...order, api, seen, answers: await answersFrom(url, status), now: context.wall() }
  const lines = topLines(look, Infinity, Infinity, coloursFor(context))
  context.out.write(`${lines.join('\n')}\n`)
}

/**
 * Fetches the raw responses for --json. Locks are omitted, since `murmur locks --json` lists them
 * all.
 */
async function rawFrom(url: string): Promise<Readonly<Record<string, unknown>>> {
  const [status, doctor, moves] = await Promise.all(
    (['GET /v1/status', 'GET /v1/doctor', 'GET /v1/moves'] as const).map(
      async (route) => (await asked(url, route, {})).body,
    ),
  )
  return { status, doctor, moves }
}

/**
 * Fetches the data shown besides the status.
 * @throws {CommandFailure} if the agent does not respond
 */
async function answersFrom(
  url: string,
  status: ClusterStatus,
  stop?: AbortSignal,
): Promise<TopAnswers> {
  const away = present(status).filter(({ liveness }) => liveness !== 'up')
  const how = { signal: stop }
  const [doctor, moves, locks, since] = await Promise.all([
    ask(url, 'GET /v1/doctor', {}, how),
    ask(url, 'GET /v1/moves', {}, how),
    // This request fails without a ring, in which case there are no locks, or without a quorum of
    // voters, which the doctor reports.
    ask(url, 'GET /v1/locks', {}, how).then(
      (page) => page.locks,
      () => [],
    ),
    Promise.all(
      away.slice(0, MOST_AWAY).map(async ({ hostId }) => {
        // The view matters most while nodes are down, so a failed request only omits that node's
        // time.
        const since = await ask(url, 'GET /v1/explain/:node', { node: hostId }, how).then(
          (story) => story.since,
          () => null,
        )
        return [hostId, since] as const
      }),
    ),
  ])
  return allShown({ doctor, moves, locks, since })
}

class Top {
  private readonly choose: () => string
  private readonly context: CommandContext
  private readonly stop = new AbortController()
  private look: TopLook

  constructor(choose: () => string, api: string | undefined, context: CommandContext) {
    this.choose = choose
    this.context = context
    const seen = { status: undefined, from: '', events: [], trouble: undefined }
    const order = { order: 's', isReversed: false, skipped: 0 } as const
    this.look = { ...order, api, seen, answers: undefined, now: context.wall() }
  }

  async run(): Promise<void> {
    const { choose, context, stop } = this
    const screen = new Screen(context)
    const colours = coloursFor(context)
    const paint = (part: Partial<TopLook>): void => {
      this.look = { ...this.look, ...part, now: context.wall() }
      screen.show((columns, rows) => topLines(this.look, columns, rows, colours))
    }
    const forget = [
      context.onStop(() => stop.abort()),
      context.onKey((key) => paint(this.pressed(key))),
    ]
    const clock = setInterval(() => paint({}), SECOND)
    try {
      await watchCluster({
        choose,
        stop: stop.signal,
        changed: (seen) => paint({ seen }),
        beside: async (url, status) =>
          paint({ answers: await answersFrom(url, status, stop.signal) }),
      })
    } finally {
      clearInterval(clock)
      for (const each of forget) each()
      screen.close()
    }
  }

  /** Handles a key press, and returns the resulting changes to the view. */
  private pressed(key: string): Partial<TopLook> {
    const { order, isReversed, skipped, seen } = this.look
    const last = (seen.status === undefined ? 1 : present(seen.status).length) - 1
    const step = STEPS[key]
    if (step !== undefined) return { skipped: Math.min(Math.max(skipped + step, 0), last) }
    if (isOrder(key)) return { order: key, isReversed: key === order && !isReversed, skipped: 0 }
    if (ENDS.has(key)) this.stop.abort()
    return {}
  }
}

function isOrder(key: string): key is OrderKey {
  return Object.hasOwn(ORDERS, key)
}
