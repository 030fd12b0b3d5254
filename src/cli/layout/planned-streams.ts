/** Sums up the streams of a dry run by the node that receives them. Also used in the browser. */
import { compareNatural } from '../../base/text/natural-order.ts'
import type { PreviewResponse } from '../../client/api/change-schemas.ts'
import { formatNameList } from './names.ts'

export type PlannedStreams = NonNullable<PreviewResponse['plan']>['copies']
type Flow = PlannedStreams[number]['flows'][number]

export interface IncomingStream {
  readonly keyspace: string
  readonly to: string
  readonly sources: readonly string[]
  /** The fraction of the ring that the node receives. */
  readonly share: number
  readonly bytes: number | null
  readonly isGuessed: boolean
}

interface StreamSummary {
  readonly streams: readonly IncomingStream[]
  readonly totalBytes: number | null
  readonly isTotalGuessed: boolean
  /** A sentence for each keyspace in which replicas fetch only the writes that they lack. */
  readonly comparisons: readonly string[]
}

export function summarizeStreams(planned: PlannedStreams): StreamSummary {
  const streams = planned.flatMap(({ keyspace, flows, guessed }) => {
    const transfers = flows.filter((flow) => !isComparison(flow))
    return [...Map.groupBy(transfers, ({ to }) => to)]
      .sort(([a], [b]) => compareNatural(a, b))
      .map(([to, incoming]) => ({
        keyspace,
        to,
        sources: incoming.map(({ from }) => from),
        share: incoming.reduce((sum, { share }) => sum + share, 0),
        bytes: sumBytes(incoming),
        isGuessed: guessed === true,
      }))
  })
  const comparisons = planned.flatMap(({ keyspace, flows }) => {
    const names = formatNameList(flows.filter(isComparison).map(({ to }) => to))
    return names === ''
      ? []
      : `In ${keyspace}, ${names} would fetch missed writes from the other replicas.`
  })
  const isTotalGuessed = streams.some(({ isGuessed }) => isGuessed)
  return { streams, totalBytes: sumBytes(streams), isTotalGuessed, comparisons }
}

/** The largest first. One of unknown size may be the largest. */
export function sortBySize(streams: readonly IncomingStream[]): IncomingStream[] {
  const getSize = ({ bytes }: IncomingStream): number => bytes ?? Number.MAX_VALUE
  return streams.toSorted((a, b) => getSize(b) - getSize(a) || b.share - a.share)
}

export function markGuess(size: string, isGuessed: boolean): string {
  return isGuessed ? `${size} (guessed)` : size
}

/** The API lists a replica that keeps its range, but may lack writes, with this source. */
function isComparison({ from, bytes }: Flow): boolean {
  return from === 'replicas' && (bytes ?? 0) === 0
}

/** Null if any size is unknown. */
function sumBytes(all: readonly Pick<Flow, 'bytes'>[]): number | null {
  const known = all.flatMap(({ bytes }) => bytes ?? [])
  return known.length < all.length ? null : known.reduce((a, b) => a + b, 0)
}

/** Says why a plan has no streams. Without a keyspace, ranges change owners but hold no data. */
export function explainNoStreams(planned: PlannedStreams): string {
  return planned.length === 0
    ? 'Without a keyspace, there is no data to stream.'
    : 'No range gets a new replica.'
}
