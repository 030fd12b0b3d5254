/** `murmur simulate cluster --since`: fetches the real silences, replays them, and reports the downs. */
import { escapeText } from '../../../src/base/text/escape-text.ts'
import type { CommandContext } from '../../../src/cli/command-context.ts'
import type { ClusterSurvey } from '../../../src/cli/queries/cluster-survey.ts'
import { fetchHistory } from '../../../src/cli/queries/fetch-history.ts'
import type { HistoryResponse } from '../../../src/client/api/history-schemas.ts'
import type { ProtocolSettings } from '../../../src/gossip/protocol-settings.ts'
import type { Sweep } from '../sweep/plan.ts'
import type { RunGroup } from '../sweep/tally.ts'
import { countRealDowns, describeSilences, selectSilences } from './real-silences.ts'
import type { SilenceSelection } from './real-silences.ts'
import { replaySilences, type ReplayedRow } from './silence-replay.ts'
import { findSilences } from './silences.ts'
import { isPresentRow, type PresentSettings, type ReplayColumn } from './trade-off.ts'

/** The replay differs much from reality if it is off by more than this many downs, and by this factor. */
const TOLERATED_ERROR = { downs: 2, factor: 1.5 }

export class SilenceStudy implements ReplayColumn {
  /** Sentences about what is replayed, and what is not. */
  readonly notes: readonly string[]
  private readonly history: HistoryResponse
  private readonly selection: SilenceSelection
  private readonly settings: ProtocolSettings
  private readonly present: PresentSettings
  private readonly context: CommandContext
  private rows: readonly ReplayedRow[] = []

  private constructor(
    history: HistoryResponse,
    { members }: ClusterSurvey,
    { settings, present }: InForce,
    context: CommandContext,
  ) {
    this.history = history
    this.settings = settings
    this.present = present
    this.context = context
    const { phiAcceptablePause, probePeriod, pauseThreshold } = settings
    this.selection = selectSilences(
      findSilences(history, Math.max(phiAcceptablePause, 2 * probePeriod)),
      members.map(({ name }) => name),
    )
    this.notes = describeSilences(this.selection, history, pauseThreshold).map(escapeText)
  }

  static async fetch(
    request: { readonly api: string | undefined; readonly since: string },
    survey: ClusterSurvey,
    inForce: InForce,
    context: CommandContext,
  ): Promise<SilenceStudy> {
    const { data } = await fetchHistory(request, context)
    return new SilenceStudy(data, survey, inForce, context)
  }

  /** Returns what the JSON output gains. */
  readonly run = async (sweep: Sweep): Promise<object> => {
    const { replayed, omitted } = this.selection
    const { since, complete, missing, late, holes, cut } = this.history
    this.rows = await replaySilences(sweep, replayed, this.settings.probePeriod, this.context)
    const countPauses = (silences: typeof omitted): number =>
      silences.filter(({ kind }) => kind === 'pause').length
    const counts = {
      silences: replayed.length,
      pauses: countPauses(replayed),
      realDowns: countRealDowns(replayed),
      omittedSilences: omitted.length,
      omittedPauses: countPauses(omitted),
      atLeast: this.isLowerBound,
      differs: this.findMismatch() !== undefined,
    }
    const unexplainedDowns = [...replayed, ...omitted].flatMap(({ kind, node, downAt }) =>
      kind === 'pause' || downAt === undefined
        ? []
        : { node, time: new Date(downAt).toISOString() },
    )
    const gaps = { complete, missing, late, holes, cut, omitted: this.history.omitted }
    return { replay: { since, ...counts, unexplainedDowns, ...gaps, rows: this.rows } }
  }

  /** For example `2.5 of 10`, with the real count in the row of the present settings. */
  describeRow(group: RunGroup): string {
    const isSame = (row: ReplayedRow): boolean =>
      row.protocol === group.protocol &&
      Object.entries(row.varied).every(([name, value]) => group.varied[name] === value)
    const mean = getMeanDowns(this.rows.find(isSame))
    if (mean === undefined) return 'unknown'
    const { replayed } = this.selection
    const real = isPresentRow(group, this.present) ? ` (real: ${countRealDowns(replayed)})` : ''
    return `${this.isLowerBound ? 'at least ' : ''}${mean} of ${replayed.length}${real}`
  }

  describeMismatch(): string | undefined {
    const mismatch = this.findMismatch()
    return (
      mismatch &&
      `The replay differs much from reality: with the present settings it has ${mismatch.mean} downs, ` +
        `where the cluster had ${mismatch.real}. Unless the settings have changed since then, rely on ` +
        'the order of the rows, and not on their counts.'
    )
  }

  /** Whether there may have been silences that are not replayed. */
  private get isLowerBound(): boolean {
    const { missing, holes = [], cut, omitted } = this.history
    const unread = missing.filter(({ code }) => code !== 'gossip-only')
    return this.selection.omitted.length + unread.length + holes.length + cut.length + omitted > 0
  }

  private findMismatch(): { mean: number; real: number } | undefined {
    const mean = getMeanDowns(this.rows.find((row) => isPresentRow(row, this.present)))
    const real = countRealDowns(this.selection.replayed)
    return mean !== undefined && differsMuch(mean, real) ? { mean, real } : undefined
  }
}

/** The settings of the real cluster. */
interface InForce {
  readonly settings: ProtocolSettings
  readonly present: PresentSettings
}

/** A replay without any down also differs much, because it makes the settings look safe. */
export function differsMuch(replayed: number, real: number): boolean {
  const least = Math.min(replayed, real)
  const most = Math.max(replayed, real)
  const { downs, factor } = TOLERATED_ERROR
  return (replayed === 0 && real > 0) || (most - least > downs && most > factor * least)
}

/** Rounded up, so that a single down in many runs does not read as none. */
function getMeanDowns(row: ReplayedRow | undefined): number | undefined {
  const { downs = [] } = row ?? {}
  if (downs.length === 0) return undefined
  return Math.ceil((10 * downs.reduce((a, b) => a + b)) / downs.length) / 10
}
