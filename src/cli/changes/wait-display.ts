/** Shows on stderr what `--wait` is waiting for: as a progress bar in a terminal, or else as a log. */
import { escapeText } from '../../base/text/escape-text.ts'
import type { ClusterResponse, MovesResponse } from '../../client/api/change-schemas.ts'
import type { CommandContext } from '../command-context.ts'
import {
  formatProgressBar,
  formatStreamingProgress,
  listStreams,
  type ReceiverProgress,
} from '../layout/range-movement.ts'
import { wrapParagraph } from '../terminal/clip.ts'

export interface WaitProgress {
  readonly moves: MovesResponse
  readonly cluster: Pick<ClusterResponse, 'epoch' | 'why'>
  /** Describes the pending work, if the agent reports any. */
  readonly pending: string | undefined
}

export interface WaitDisplay {
  /** Called after each poll that finds the ring still changing. */
  show(progress: WaitProgress): void
  /** Explains a wait that has no progress to show. A repeated text is printed once. */
  note(text: string): void
  end(): void
}

/** A terminal explains a wait only after this many polls without progress. Most waits end sooner. */
const POLLS_BEFORE_NOTICE = 12

const CLEAR_LINE = '\r\u001b[K'

export function createWaitDisplay({ err }: CommandContext): WaitDisplay {
  return err.terminal ? new TerminalDisplay(err) : createLog(err)
}

/** Prints each description of the pending work, unless it repeats the previous one. */
function createLog(err: CommandContext['err']): WaitDisplay {
  let last: string | undefined
  const note = (text: string | undefined): void => {
    if (text === undefined || text === last) return
    err.write(`${escapeText(text)}\n`)
    last = text
  }
  return { show: ({ pending }) => note(pending), note, end: () => undefined }
}

/** Prints each epoch of a range movement, and redraws one line while rows are streamed. */
class TerminalDisplay implements WaitDisplay {
  private readonly err: CommandContext['err']
  private epoch: number | null = null
  /** The progress bar on the unfinished last line, if there is one. */
  private bar: string | undefined
  /** The last report of each receiving node; bounded by the nodes. */
  private readonly streams = new Map<string, ReceiverProgress>()
  private idle = { state: '', polls: 0 }

  constructor(err: CommandContext['err']) {
    this.err = err
  }

  show({ moves, cluster, pending }: WaitProgress): void {
    if (moves.moves.length > 0 && cluster.epoch === moves.epoch && cluster.epoch !== this.epoch) {
      // A node's last report precedes the end of its streaming.
      if (this.bar !== undefined && moves.moves.every(({ stage }) => stage === 'read-new'))
        this.err.write(`${CLEAR_LINE}${formatProgressBar(1)}`)
      this.end()
      this.epoch = cluster.epoch
      this.printSentence(`Epoch ${cluster.epoch}: ${cluster.why.join('; ')}.`)
    }
    const bar = formatStreamingProgress(this.updateStreams(moves))
    const state = `${pending} ${bar}`
    this.idle = { state, polls: state === this.idle.state ? this.idle.polls + 1 : 0 }
    if (pending !== undefined && this.idle.polls === POLLS_BEFORE_NOTICE) {
      this.end()
      this.printSentence(pending)
    }
    if (bar === undefined || bar === this.bar) return
    this.err.write(`${CLEAR_LINE}${bar}`)
    this.bar = bar
  }

  note(text: string): void {
    if (text === this.idle.state) return
    this.idle = { state: text, polls: 0 }
    this.end()
    this.printSentence(text)
  }

  /** Finishes the line of the progress bar. */
  end(): void {
    if (this.bar !== undefined) this.err.write('\n')
    this.bar = undefined
  }

  /** A node that no longer reports has finished. Without it, the totals would shrink. */
  private updateStreams(moves: MovesResponse): ReceiverProgress[] {
    const { streams } = this
    if (!moves.moves.some(({ stage }) => stage === 'prepare')) streams.clear()
    for (const [node, last] of streams)
      streams.set(node, { ...last, fraction: 1, rangesDone: last.ranges })
    for (const stream of listStreams(moves)) streams.set(stream.node, stream)
    return [...streams.values()]
  }

  private printSentence(text: string): void {
    this.err.write(`${wrapParagraph(escapeText(text), this.err.columns).join('\n')}\n`)
  }
}
