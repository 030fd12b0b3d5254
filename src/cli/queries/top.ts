/** `murmur top`: the cluster live in a terminal, as one agent sees it. Keys sort and scroll its nodes. */
import { allShown } from '../../base/shown.js'
import type { ClusterStatus } from '../../cluster/reports/status.js'
import { ask, asked, shortUrl } from '../client/api.js'
import { coloursFor, type CommandContext } from '../command-context.js'
import { ORDERS, present, type OrderKey } from '../layout/top-nodes.js'
import { topLines, type TopAnswers, type TopLook } from '../layout/top.js'
import { watchCluster } from '../layout/watching.js'
import { Screen } from '../terminal/screen.js'
import type { QueryOptions } from '../asking.js'

/** Nodes that are not up whose stories are asked for, to show since when. Each costs a request per change. */
const MOST_AWAY = 8
const SECOND = 1000
/** q and Ctrl-C, which is a key like others where a terminal gives each key at once. */
const ENDS: ReadonlySet<string> = new Set(['q', '\u0003'])
/** How many nodes the arrows and the keys for pages scroll by. */
const STEPS: Readonly<Record<string, number>> = {
  '\u001b[A': -1,
  '\u001b[B': 1,
  '\u001b[5~': -10,
  '\u001b[6~': 10,
}

/** Shows the cluster until q or Ctrl-C, or prints it once into a pipe. @param choose the URL to ask now */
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

/** The answers as they come, without locks: `murmur locks --json` has all of them. */
async function rawFrom(url: string): Promise<Readonly<Record<string, unknown>>> {
  const [status, doctor, moves] = await Promise.all(
    (['GET /v1/status', 'GET /v1/doctor', 'GET /v1/moves'] as const).map(
      async (route) => (await asked(url, route, {})).body,
    ),
  )
  return { status, doctor, moves }
}

/** What the picture shows beside the status. @throws {CommandFailure} when the agent does not answer */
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
    // Without a ring this is refused, and there are no locks. Where voters are missing the doctor says so.
    ask(url, 'GET /v1/locks', {}, how).then(
      (page) => page.locks,
      () => [],
    ),
    Promise.all(
      away.slice(0, MOST_AWAY).map(async ({ hostId }) => {
        // The picture is needed most while nodes are away: one without a story is shown without its time.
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

  /** What a key changes in the picture. */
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
