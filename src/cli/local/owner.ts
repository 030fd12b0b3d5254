/** `murmur local add`: waits until the new agent owns a part of the ring, and prints the records until then. */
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
/** After so many looks what is waited for is told: most waits are over sooner. */
const QUIET_LOOKS = 20

/**
 * Waits until an agent owns tokens. Where there is no ring there is nothing to wait for.
 *
 * @param since the epoch before the agent was started: only newer records are printed
 * @throws {CommandFailure} when the agent was refused, or ended by itself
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

/** The epoch of a local cluster, 0 where it has no ring or none of its agents runs. */
export async function epochIn(dir: string): Promise<number> {
  const [first] = runningAgents(dir)
  return (first && (await statusFrom(first))?.epoch) ?? 0
}

/**
 * Why the agent may not join, as its event says. All events since its start are read, because it may have
 * been refused before this command asks.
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

/** What the agent owns; undefined until it is a member with tokens. */
function ownedLine({ epoch, nodes }: ClusterStatus, name: string): string | undefined {
  const node = nodes.find((each) => each.name === name && each.state === 'normal')
  if (epoch === null || node === undefined || node.tokens === 0) return undefined
  const share = `${((node.owns ?? 0) * 100).toFixed(1)}%`
  return `${name} owns ${share} of the ring with ${node.tokens} tokens, at epoch ${epoch}.`
}

/** The reason may advise other flags, which no command of a local cluster gives to an agent that is there. */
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
