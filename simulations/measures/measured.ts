/**
 * Runs and measures a scenario incrementally, so that the caller can show progress and stop early.
 */
import type { Millis } from '../../src/base/machine.js'
import { Run, type RunOutcome } from '../run.js'
import type { Scenario } from '../scenario.js'
import type { Transcript } from '../transcript.js'
import { announce } from './announce.js'
import { RunRecorder, SAMPLE, type Recorded } from './recorder.js'
import { summaryOf, type Summary } from './summary.js'
import { followedIn, troubledBy } from './trouble.js'

export interface Measured {
  readonly traceHash: string
  /** The result of the checks; undefined for a protocol with a separate implementation. */
  readonly outcome?: RunOutcome
  readonly recorded: Recorded
  readonly summary: Summary
  /** The virtual time that the run has reached. */
  readonly until: Millis
  readonly complete: boolean
}

export interface MeasuredOptions {
  /** Whether to check the protocol's invariants. Other variants may violate them. */
  readonly checked: boolean
  readonly transcript?: Transcript | undefined
}

/** A measured run of any protocol. */
export interface Measuring {
  readonly now: Millis
  readonly end: Millis
  /**
   * Advances by at most `span` of virtual time and `most` events.
   * @returns whether the run continues
   */
  step(span: Millis, most?: number): boolean
  readonly measured: Measured
}

export class MeasuredRun implements Measuring {
  private readonly scenario: Scenario
  private readonly run: Run
  private readonly recorder: RunRecorder

  constructor(scenario: Scenario, seed: number, options: MeasuredOptions) {
    this.scenario = scenario
    this.recorder = new RunRecorder({
      troubled: troubledBy(scenario),
      followed: followedIn(scenario),
    })
    this.run = new Run(scenario, seed, { ...options, watchers: [() => this.recorder] })
    this.recorder.look(this.run.world.hosts)
    this.plan()
  }

  get now(): Millis {
    return this.run.world.now
  }

  get end(): Millis {
    return this.run.end
  }

  step(span: Millis, most = Infinity): boolean {
    return this.run.step(span, most)
  }

  get measured(): Measured & { readonly outcome: RunOutcome } {
    const { recorded } = this.recorder
    const outcome = this.run.outcome()
    return {
      traceHash: outcome.traceHash,
      outcome,
      recorded,
      summary: summaryOf(recorded, this.scenario),
      until: this.now,
      complete: this.now >= this.end,
    }
  }

  /**
   * The run has already scheduled its faults, so at equal times they precede these recorder calls.
   */
  private plan(): void {
    const { run, recorder } = this
    for (const { at, fault } of this.scenario.steps)
      run.at(at, () => announce(recorder, fault, this.now))
    for (let at = SAMPLE; at <= this.end; at += SAMPLE) run.at(at, () => recorder.sample(at))
  }
}
