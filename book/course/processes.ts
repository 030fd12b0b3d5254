/** Runs the reader's node as real processes on loopback, and passes typed commands to them. */
import { spawn, type ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { ringFrom } from './given/agreed.js'
import type { NodeEvent } from './given/node.js'
import { stageIn } from './given/ring.js'
import { getShares } from './joins.js'
import { describeEvent, drawRing } from './terminal.js'

const FIRST_PORT = 7960
const HOST = fileURLToPath(new URL('local-node.ts', import.meta.url))
const LOADER = new URL('../../node_modules/tsx/dist/loader.mjs', import.meta.url).href

export class Processes {
  /** Resolves when no process is left. */
  readonly ended: Promise<void>
  private readonly as: string
  private readonly folder: string
  /** By name, `n1` and so on. */
  private readonly addresses: ReadonlyMap<string, string>
  private readonly running = new Map<string, ChildProcess>()
  private readonly from = performance.now()
  private drawnEpoch = 0
  private finish: () => void = () => undefined

  constructor(count: number, as: string, folder: string) {
    this.as = as
    this.folder = folder
    this.addresses = new Map(
      Array.from({ length: count }, (_, i) => [`n${i + 1}`, `127.0.0.1:${FIRST_PORT + i}`]),
    )
    this.ended = new Promise((resolve) => (this.finish = resolve))
    for (const name of this.addresses.keys()) process.stdout.write(`${this.start(name)}\n`)
  }

  /**
   * Executes `kill n3`, `start n3`, or a module's command such as `n1 rows read 1 breakfast`.
   * @returns a confirmation, or usage help
   */
  obey(line: string): string {
    const [first = '', ...rest] = line.trim().split(/ +/)
    const [name = ''] = rest
    if (first === 'start' && this.addresses.has(name) && !this.running.has(name))
      return this.start(name)
    const node = this.running.get(first === 'kill' ? name : first)
    if (node === undefined)
      return 'Type `kill n3`, `start n3`, or a running node, a module and a command: `n1 rows read 1 breakfast`.'
    if (first === 'kill') node.kill('SIGKILL')
    else node.stdin?.write(`${this.replaceNames(rest.join(' '))}\n`)
    return first === 'kill' ? `${name} was killed.` : `Sent to ${first}.`
  }

  end(): void {
    for (const each of this.running.values()) each.kill()
  }

  private start(name: string): string {
    const address = this.addresses.get(name) ?? ''
    const peers = [...this.addresses.values()].filter((other) => other !== address)
    const argv = ['--import', LOADER, HOST, this.as, join(this.folder, name), address, ...peers]
    const child = spawn(process.execPath, argv, { stdio: ['pipe', 'pipe', 'inherit'] })
    this.running.set(name, child)
    child.on('exit', () => {
      this.running.delete(name)
      if (this.running.size === 0) this.finish()
    })
    createInterface({ input: child.stdout }).on('line', (line) => {
      const event = JSON.parse(line) as NodeEvent
      // Epoch announcements would only repeat the `ring` events.
      if (event.kind === 'fact' && event.key === 'ring') return
      // Each node shows only its own view.
      if (event.kind === 'fact' && event.key === 'view' && event.of !== address) return
      const time = ((performance.now() - this.from) / 1000).toFixed(1).padStart(6)
      const { isTTY } = process.stdout
      const text = (isTTY ? describeEvent(event) : undefined) ?? formatEvent(event)
      process.stdout.write(`${time} s  ${name}  ${this.replaceAddresses(text)}\n`)
      if (isTTY) this.drawNewRing(event)
    })
    return `${name} is process ${child.pid}`
  }

  /** Draws a ring with tokens when the first node adopts it, unless its data is still moving. */
  private drawNewRing(event: NodeEvent): void {
    if (event.kind !== 'ring' || event.epoch <= this.drawnEpoch) return
    if (!event.members.startsWith('{') || stageIn(event.members) !== undefined) return
    this.drawnEpoch = event.epoch
    const picture = drawRing(ringFrom(event.members), (address) => this.replaceAddresses(address))
    process.stdout.write(`\n${picture}\n\n`)
  }

  /** Replaces node names with their addresses, in a JSON command and in the `append` of chapter 13. */
  private replaceNames(text: string): string {
    const names = /(?<=")n\d+(?=")|(?<=^operator append )n\d+\b/g
    return text.replace(names, (name) => this.addresses.get(name) ?? name)
  }

  private replaceAddresses(text: string): string {
    return [...this.addresses].reduce(
      (named, [name, address]) => named.replaceAll(address, name),
      text,
    )
  }
}

/** Formats a `ring` event as its members with their shares and its stage, and others as JSON. */
function formatEvent(event: NodeEvent): string {
  if (event.kind !== 'ring') return JSON.stringify(event)
  const { epoch, members } = event
  const stage = stageIn(members)
  const moving = stage === undefined ? '' : `, moving in stage ${stage}`
  return `ring ${epoch}: ${members.startsWith('{') ? formatShares(members) : members}${moving}`
}

function formatShares(word: string): string {
  const shares = [...getShares(ringFrom(word).members)]
  return shares.map(([name, share]) => `${name} ${(100 * share).toFixed(0)} %`).join(', ')
}
