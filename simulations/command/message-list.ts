/** `--show messages --csv`: prints each message of one run as soon as its fate is decided. */
import type { CommandContext, Output } from '../../src/cli/command-context.ts'
import { CommandFailure, usageError } from '../../src/cli/failure.ts'
import type { MessageFate } from '../engine/network.ts'
import type { ProtocolVariant } from '../protocols/configurations.ts'
import { toTime } from '../scenarios/measures/summary.ts'
import {
  matchesFilter,
  type MessageListener,
  type TranscriptFilter,
  type TranscriptSource,
} from '../swarm/transcript.ts'
import type { SimulationPlan } from './plan.ts'
import { limitThreadsByMemory, runBatch } from './run-plan.ts'
import { estimateWork } from './runner/runner.ts'
import { createRunTask, type RunResult } from './runner/task.ts'
import { formatCsvLine } from './series.ts'

const COLUMNS = ['ms', 'sender', 'receiver', 'via', 'bytes', 'fate', 'arrivalMs']

/** One write for each line would take longer than the run. */
const BUFFER_LENGTH = 65_536

/** @throws {CommandFailure} if the run fails or is interrupted */
export async function listMessages(
  { scenario, seed }: SimulationPlan,
  variant: ProtocolVariant,
  filter: TranscriptFilter,
  context: CommandContext,
): Promise<void> {
  const unknown = filter.of.find((name) => !scenario.nodes.some((node) => node.name === name))
  if (unknown !== undefined) throw usageError(`--of: the scenario has no node ${unknown}.`)
  limitThreadsByMemory([scenario], [variant])
  const listener = new MessagePrinter(filter, context.out)
  const task = { ...createRunTask(scenario, seed, variant), listener }
  const results: RunResult[] = []
  try {
    await runBatch(
      {
        tasks: [[0, task]],
        totalWork: estimateWork(task),
        maxThreads: 0,
        onResult: (_, result) => void results.push(result),
      },
      () => scenario.name,
      context,
    )
  } finally {
    listener.close()
  }
  const [result] = results
  if (result?.complete !== true) throw new CommandFailure('interrupted.')
  if (result.outcome?.passed === false)
    throw new CommandFailure(`${scenario.name} failed. Run it without --csv to see the violations.`)
}

type SentCells = readonly (string | number | null)[]

class MessagePrinter implements MessageListener {
  private readonly filter: TranscriptFilter
  private readonly out: Output
  /** Bounded by the messages that the network holds. */
  private readonly inFlight = new Set<SentCells>()
  private buffer = formatCsvLine(COLUMNS)

  constructor(filter: TranscriptFilter, out: Output) {
    this.filter = filter
    this.out = out
  }

  listen<M>(source: TranscriptSource<M>): void {
    const { network } = source
    network.follow = ({ at, from: { name: from }, to: address, via, size }) => {
      const to = network.at(address)?.name ?? ''
      if (!matchesFilter(this.filter, { at, from, to })) return undefined
      const cells = [toTime(at), from, to, via, size]
      this.inFlight.add(cells)
      return (fate) => this.print(cells, fate, fate === 'delivered' ? toTime(source.now) : null)
    }
  }

  async drain(): Promise<void> {
    await this.out.drain?.()
  }

  close(): void {
    for (const cells of this.inFlight) this.print(cells, 'in flight', null)
    this.flush()
  }

  private print(cells: SentCells, fate: MessageFate | 'in flight', arrivalMs: number | null): void {
    this.inFlight.delete(cells)
    this.buffer += formatCsvLine([...cells, fate, arrivalMs])
    if (this.buffer.length >= BUFFER_LENGTH) this.flush()
  }

  private flush(): void {
    this.out.write(this.buffer)
    this.buffer = ''
  }
}
