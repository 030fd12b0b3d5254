/**
 * For `murmur local add`: waits until the new agent owns part of the ring, printing each new epoch.
 */
import { command, msg } from '../../base/message.js'
import { shown } from '../../base/shown.js'
import type { ClusterStatus } from '../../cluster/reports/status.js'
import { apiUrl, ask } from '../client/api.js'
import { CommandFailure } from '../failure.js'
import { questionFor } from '../../client/question.js'
import { follow } from '../client/follow.js'
import { renderReceived, styleFor } from '../client/typed-here.js'
import { pause } from '../../client/when-aborted.js'
import { readEvent } from '../layout/event-words.js'
import { waitsOf } from '../layout/names.js'
import { apiArguments, apiOf, runningAgents } from './cluster.js'
import { dirArguments } from './own-name.js'
import { isRunning, lastWords } from './process.js'
import { statePath, type LocalAgent } from './state.js'
import { statusFrom } from './wholeness.js'

const POLL_MS = 100
/** The reason for waiting is printed only after this many polls, since most waits end sooner. */
const QUIET_LOOKS = 20

/**
 * Waits until an agent owns tokens. Returns at once if there is no ring.
 *
 * @param since the epoch before the agent was started; only later epochs are printed
 * @throws {CommandFailure} if the join was rejected or the agent exited
 */
export async function untilOwner(
  dir: string,
  agent: LocalAgent,
  since: number,
  { stop, say }: { readonly stop: AbortSignal; readonly say: (line: string) => void },
): Promise<void> {
  let last = since
  let wait = { what: '', looks: 0 }
  let refused: string | undefined
  const over = new AbortController()
  refusalOf(agent, over.signal).then(
    (why) => (refused = why),
    () => undefined,
  )
  try {
    while (!stop.aborted) {
      if (refused !== undefined) throw notJoined(dir, agent, refused)
      const asked = runningAgents(dir).find(({ name }) => name !== agent.name) ?? agent
      const status = await statusFrom(asked)
      if (status?.epoch === null) return
      if (!isRunning(agent, dir)) throw ended(dir, agent)
      const owned = status && ownedLine(status, agent.name)
      const cluster = await ask(apiUrl(asked.api), 'GET /v1/cluster', {}).catch(() => undefined)
      const epoch = cluster?.epoch ?? last
      if (cluster !== undefined && epoch > last)
        say(`Epoch ${epoch}: ${shown(cluster.why.join('; '))}.`)
      last = epoch
      if (owned !== undefined) {
        say(owned)
        return
      }
      const what = shown(waitsOf(status?.waitingFor ?? []).join(', '))
      wait = { what, looks: what === wait.what ? wait.looks + 1 : 0 }
      if (what !== '' && wait.looks === QUIET_LOOKS) say(`Waiting for ${what}.`)
      await pause(POLL_MS, stop)
    }
  } finally {
    over.abort()
  }
  say(
    msg`Stopped waiting; ${agent.name} is still joining. See
    ${command('moves', ...apiArguments(dir))}.`.text,
  )
}

/** Returns the ring epoch of a local cluster, or 0 if it has no ring or no running agent. */
export async function epochIn(dir: string): Promise<number> {
  const [first] = runningAgents(dir)
  return (first && (await statusFrom(first))?.epoch) ?? 0
}

/**
 * Resolves to the reason if the agent's join is rejected. Reads all events since the agent started,
 * because the rejection may precede this call.
 */
async function refusalOf(agent: LocalAgent, stop: AbortSignal): Promise<string | undefined> {
  const { path } = questionFor('GET /v1/events', { types: 'ring.refused' })
  const lost = (): void => undefined
  const events = follow({ url: apiUrl(agent.api), path, stop, last: '0-0', lost })
  for await (const { data } of events) {
    const event = readEvent(data)
    if (event !== undefined) return String(event['reason'])
  }
  return undefined
}

/** Describes what the agent owns. Returns undefined until it is a member with tokens. */
function ownedLine({ epoch, nodes }: ClusterStatus, name: string): string | undefined {
  const node = nodes.find((each) => each.name === name && each.state === 'normal')
  if (epoch === null || node === undefined || node.tokens === 0) return undefined
  const share = `${((node.owns ?? 0) * 100).toFixed(1)}%`
  return `${name} owns ${share} of the ring with ${node.tokens} tokens, at epoch ${epoch}.`
}

/**
 * The reason may suggest other flags. No `murmur local` command changes the flags of an existing
 * agent, so the message points to the state file.
 */
function notJoined(dir: string, { name }: LocalAgent, why: string): CommandFailure {
  return new CommandFailure(
    msg`${name} was not allowed to join: ${renderReceived(why, styleFor(apiOf(dir)))} To change its
      flags, edit ${statePath(dir)} and run
      ${command('local restart', name, ...dirArguments(dir))}.`,
  )
}

function ended(dir: string, { name }: LocalAgent): CommandFailure {
  return new CommandFailure(`${name} exited unexpectedly: ${lastWords(dir, name)}`)
}
