/** Runs a ring-change or lock scenario from a file, and prints the result. */
import { flagName } from '../../src/base/settings.js'
import type { RingScenario } from '../data/ring-scenario.js'
import { tryRing } from '../data/ring-trial.js'
import type { LockScenario } from '../locks/lock-scenario.js'
import { runLockTrial } from '../locks/lock-trial.js'
import type { SeedTrial } from '../swarm/trial.js'
import { Transcript } from '../transcript.js'
import { CommandFailure, usageError } from '../../src/cli/failure.js'
import { createColours, type Colours, type CommandContext } from '../../src/cli/command-context.js'
import type { SimulateOptions } from './options.js'
import { saidText, shownOf } from './show.js'
import { countLines } from './swarm/swarm-text.js'

const GOSSIP_ONLY = ['profile', 'set', 'compare', 'report', 'figure', 'csv', 'dryRun'] as const

export async function simulateRing(
  ring: RingScenario,
  options: SimulateOptions,
  context: CommandContext,
): Promise<void> {
  refuseGossipOptions(options, 'ring changes')
  await runTrial(ring, (transcript) => tryRing(ring, options.seed, transcript), options, context)
}

export async function simulateLocks(
  locks: LockScenario,
  options: SimulateOptions,
  context: CommandContext,
): Promise<void> {
  refuseGossipOptions(options, 'locks')
  await runTrial(
    locks,
    (transcript) => runLockTrial(locks, options.seed, transcript),
    options,
    context,
  )
}

function refuseGossipOptions(options: SimulateOptions, what: string): void {
  const strange = GOSSIP_ONLY.find((name) => options[name] !== undefined)
  if (strange !== undefined)
    throw usageError(`${flagName(strange)} does not apply to a scenario of ${what}. Remove it.`)
}

async function runTrial(
  scenario: RingScenario | LockScenario,
  attempt: (transcript: Transcript | undefined) => SeedTrial | Promise<SeedTrial>,
  options: SimulateOptions,
  context: CommandContext,
): Promise<void> {
  const shown = shownOf(options)
  const transcript = shown && new Transcript(shown)
  const trial = await attempt(transcript)
  const passed = trial.violation === null
  const json = JSON.stringify({ scenario: scenario.name, passed, ...trial })
  context.out.write(saidText(transcript?.lines() ?? []))
  context.out.write(options.json ? `${json}\n` : textOf(scenario, trial, createColours(context)))
  if (!passed) throw new CommandFailure(`${scenario.name} failed: see the violation.`)
}

function textOf(
  { name, steps }: RingScenario | LockScenario,
  trial: SeedTrial,
  c: Colours,
): string {
  const { seed, nodes, violation, counts, agreedAfter } = trial
  const agreed =
    agreedAfter === null
      ? 'did not converge'
      : `converged ${(agreedAfter / 1000).toFixed(1)} s after the last fault`
  const lines = [
    `${c.bold(name)}: ${nodes} nodes, ${steps.length} steps, seed ${seed}`,
    c.dim(agreed),
    '',
    ...countLines(counts),
    '',
  ]
  if (violation === null) lines.push(c.green('PASSED'))
  else {
    const { check, at, host, what } = violation
    lines.push(`${c.red(check)}  at ${(at / 1000).toFixed(1)} s: ${host} ${what}`, c.red('FAILED'))
  }
  return lines.map((line) => `${line.trimEnd()}\n`).join('')
}
