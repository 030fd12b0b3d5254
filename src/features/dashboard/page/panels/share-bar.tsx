/**
 * A node's ownership as a bar against its fair share. What exceeds the fair share is coloured, and
 * what is missing is hollow, so an even ring has bars that all end at the line.
 */
import { formatShare } from '../format.ts'

interface ShareBarProps {
  readonly share: number
  /** Must be above 0. */
  readonly fairShare: number
  /** The ratio to the fair share above which the ring rebalances itself, if it does. */
  readonly threshold: number | null | undefined
  /** The share that fills the whole width. */
  readonly fullShare: number
}

export function ShareBar({ share, fairShare, threshold, fullShare }: ShareBarProps) {
  const toPercent = (value: number): string => `${((100 * value) / fullShare).toFixed(1)}%`
  const span = (from: number, to: number) => ({ x: toPercent(from), width: toPercent(to - from) })
  const lineAt = (value: number) => ({ x1: toPercent(value), x2: toPercent(value), y2: '100%' })
  const limit = fairShare * (threshold ?? Infinity)
  const label = `${(share / fairShare).toFixed(2)} times the fair share of ${formatShare(fairShare)}`
  return (
    <span class="share-bar" role="img" aria-label={label} title={label}>
      <svg aria-hidden="true">
        <rect class="owned" {...span(0, Math.min(share, fairShare))} />
        {share > fairShare ? (
          <rect class={share > limit ? 'excess' : 'surplus'} {...span(fairShare, share)} />
        ) : (
          <rect class="missing" {...span(share, fairShare)} />
        )}
        <line class="fair" {...lineAt(fairShare)} />
        {limit <= fullShare && <line class="threshold" {...lineAt(limit)} />}
      </svg>
    </span>
  )
}

export function ShareBarLegend({ threshold }: Pick<ShareBarProps, 'threshold'>) {
  const entry = (look: string, label: string) => (
    <li>
      <span class="share-bar" aria-hidden="true">
        <svg>
          <line class={look} x1="50%" x2="50%" y2="100%" />
        </svg>
      </span>
      {label}
    </li>
  )
  return (
    <ul class="legend share-legend" aria-label="Legend of the bars">
      {entry('fair', 'fair share')}
      {typeof threshold === 'number' &&
        entry('threshold', `rebalance threshold (${threshold} times the fair share)`)}
    </ul>
  )
}
