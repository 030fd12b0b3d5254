/** `murmur simulate cluster --since`: fetches the real pauses, replays them, and reports the downs. */
import { escapeText } from '../../../src/base/text/escape-text.ts'
import type { CommandContext } from '../../../src/cli/command-context.ts'
import type { ClusterSurvey } from '../../../src/cli/queries/cluster-survey.ts'
import { fetchHistory } from '../../../src/cli/queries/fetch-history.ts'
import type { HistoryResponse } from '../../../src/client/api/history-schemas.ts'
import type { ProtocolSettings } from '../../../src/gossip/protocol-settings.ts'
import type { Sweep } from '../sweep/plan.ts'
import type { RunGroup } from '../sweep/tally.ts'
import { replayPauses, type ReplayedRow } from './pause-replay.ts'
import { describePauses, selectPauses, type PauseSelection } from './real-pauses.ts'

export class RealPauseStudy {
  /** Sentences about what is replayed, and what is not. */
  readonly notes: readonly string[]
  private readonly history: HistoryResponse
  private readonly selection: PauseSelection
  /** A pause begins, on average, this long before the timer that reveals it is due. */
  private readonly slackMs: number
  private readonly context: CommandContext
  private rows: readonly ReplayedRow[] = []

  private constructor(
    history: HistoryResponse,
    { members }: ClusterSurvey,
    { probePeriod, pauseThreshold }: ProtocolSettings,
    context: CommandContext,
  ) {
    this.history = history
    this.context = context
    this.slackMs = probePeriod / 2
    this.selection = selectPauses(
      history,
      members.map(({ name }) => name),
    )
    this.notes = describePauses(this.selection, history, pauseThreshold).map(escapeText)
  }

  /** @param settings those in force in the real cluster */
  static async fetch(
    request: { readonly api: string | undefined; readonly since: string },
    survey: ClusterSurvey,
    settings: ProtocolSettings,
    context: CommandContext,
  ): Promise<RealPauseStudy> {
    const { data } = await fetchHistory(request, context)
    return new RealPauseStudy(data, survey, settings, context)
  }

  /** Returns what the JSON output gains. */
  readonly run = async (sweep: Sweep): Promise<object> => {
    const { replayed, omitted, unexplainedDowns } = this.selection
    const { since, missing, late, cut } = this.history
    this.rows = await replayPauses(sweep, replayed, this.slackMs, this.context)
    const counts = {
      pauses: replayed.length,
      realDowns: replayed.filter(({ causedDown }) => causedDown).length,
      omittedPauses: omitted.length,
    }
    return { replay: { since, ...counts, unexplainedDowns, missing, late, cut, rows: this.rows } }
  }

  /** For example `2.5 of 10`. */
  readonly describeRow = ({ varied, protocol }: RunGroup): string => {
    const isSame = (row: ReplayedRow): boolean =>
      row.protocol === protocol &&
      Object.entries(row.varied).every(([name, value]) => varied[name] === value)
    const { downs = [] } = this.rows.find(isSame) ?? {}
    if (downs.length === 0) return 'unknown'
    // Rounded up, so that a single down in many runs does not read as none.
    const mean = Math.ceil((10 * downs.reduce((a, b) => a + b)) / downs.length) / 10
    return `${mean} of ${this.selection.replayed.length}`
  }
}
