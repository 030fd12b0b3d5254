/** Makes a start with `new` wait for the agent that a reload is about to stop. */
import { readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
// oxlint-disable-next-line murmur/scoped -- awaited by startup
import { setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.ts'
import { msg, setting, type MessageText } from '../../base/text/message.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { openEphemeralState } from '../disk/data-directory.ts'
import { readNodeManifest } from '../disk/node-manifest.ts'
import { splitValidAddress } from '../net/advertised-address.ts'
import type { Scope } from '../system/scope.ts'
import { machineClock } from '../system/clock.ts'
import { claimMark } from './cluster-mark.ts'
import { identifyProgram } from './likeness.ts'
import { identifyApplication, readLocalIdentity } from './local-identity.ts'
import { checkNotRefused, createObservation } from './observation.ts'
import { ProgramClaim } from './program-claim.ts'
import { isLasting, isTemporary } from './registrations.ts'

const POLL_MS: Millis = 250
/** Over twice the time that the manual asks a process manager to give an instance to stop. */
const TIMEOUT_MS: Millis = 45_000

const KEEP_DIRECTORY = msg`To take its place, keep the working directory and the data directory across
  releases. To add an instance to its cluster, give this one ${setting('join', 'FILE')} instead of
  ${setting('new')}. For a separate cluster, give it its own ${setting('cluster')}.`

type Warn = (text: MessageText) => void

export class PredecessorWait {
  private readonly configuration: Configuration
  private readonly warn: Warn | undefined
  private readonly signal: AbortSignal | undefined
  private readonly deadline = machineClock.now() + TIMEOUT_MS
  private hasWarned = false

  /** @param warn undefined for the command, which nothing reloads, so that it does not wait */
  constructor(configuration: Configuration, warn: Warn | undefined, signal?: AbortSignal) {
    this.configuration = configuration
    this.warn = warn
    this.signal = signal
  }

  /** @throws {OperatorError} new.again, if its holder will not stop for this agent, or has not in time */
  async pauseForDirectory(path: string): Promise<void> {
    const pid = Number(await readFile(join(path, 'agent.pid'), 'utf8').catch(() => ''))
    const what = `${pid > 0 ? `process ${pid}` : 'another process'} holds ${path}`
    await this.pause(what, 'dataDir', pid !== process.pid)
  }

  /**
   * An ephemeral agent locks no directory, so it claims its cluster's name and keyring instead.
   *
   * @returns what releases the claim
   * @throws {OperatorError} new.again, if the claim's holder is not to stop, or has not in time
   */
  async claimCluster(): Promise<() => void> {
    const { cluster, keyring } = this.configuration
    const name = `new ${await identifyApplication(cluster)} ${resolve(keyring)}`
    for (;;) {
      const release = await claimMark(name)
      if (release !== undefined) return release
      await this.pause(
        `another agent has started this cluster with the key in ${keyring}`,
        'cluster',
      )
    }
  }

  /**
   * A deployment may give a program another working directory, or delete its data directory, so it
   * also claims its script and its cluster's name. Processes of one stored ring share that claim.
   * Parallel tests look like a reload, except that their files or homes are temporary.
   *
   * @param scope releases the claim
   * @throws {OperatorError} new.again, if another process has not stopped in time, or has peers
   */
  async claimProgram(scope: Scope): Promise<ProgramClaim | undefined> {
    const { configuration } = this
    const { bind, dataDir, ephemeral, keyring } = configuration
    const program = identifyProgram(await readLocalIdentity(configuration, openEphemeralState()))
    const home = process.env['HOME'] ?? ''
    const paths = ephemeral ? [dataDir, keyring] : [dataDir]
    if (program === undefined || !paths.every((path) => isLasting(resolve(path), home)))
      return undefined
    const ringId = ephemeral ? undefined : (await readNodeManifest(dataDir))?.ringId
    const claim = new ProgramClaim(isTemporary(home) ? `${program} under ${home}` : program, ringId)
    scope.defer(() => claim.release())
    for (;;) {
      const other = await claim.findPredecessor(splitValidAddress(bind)[1])
      if (other === undefined) return claim
      const agent = other.port === undefined ? 'another process' : `the agent at port ${other.port}`
      const what = `${agent} runs this script with this cluster name, but from another data directory`
      if (other.hasPeers) {
        const lasts = `${what}, and its ring has other members`
        checkNotRefused(configuration, [createObservation('former-ring', lasts, KEEP_DIRECTORY)])
      }
      await this.pause(what, 'cluster')
    }
  }

  private async pause(
    what: string,
    separatedBy: 'dataDir' | 'cluster',
    isOther = true,
  ): Promise<void> {
    const mayStop = this.warn !== undefined && isOther && machineClock.now() < this.deadline
    const advice = msg`Stop that process. To add an instance to its cluster, give this one
      ${setting('join', 'FILE')} instead of ${setting('new')}. For a separate cluster, give it its
      own ${setting(separatedBy)}.`
    const observation = createObservation(mayStop ? 'predecessor' : 'occupied', what, advice)
    checkNotRefused(this.configuration, [observation])
    if (!this.hasWarned) this.warn?.(msg`This agent waits, because ${what}. ${advice}`)
    this.hasWarned = true
    await sleep(POLL_MS)
    this.signal?.throwIfAborted()
  }
}
