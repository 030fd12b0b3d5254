/** The legend of the ring picture. Its samples use the picture's CSS classes, so the two match. */

const SAMPLE = { width: 18, height: 10, 'aria-hidden': true } as const
const STROKE = { d: 'M0 5H18', 'stroke-width': 10 } as const

const NODE_STATES = {
  normal: 'up',
  joining: 'joining or leaving',
  suspect: 'suspect',
  down: 'down',
}
const RANGE_STATES = {
  healthy: 'healthy',
  'under-replicated': 'under-replicated',
  unavailable: 'no quorum',
}

/** @param showsRanges false if there is no keyspace, and so no replication state to explain */
export function RingLegend({ showsRanges }: { readonly showsRanges: boolean }) {
  return (
    <>
      <ul class="legend" aria-label="Legend of the outer circle">
        <li>Nodes (outer)</li>
        {Object.entries(NODE_STATES).map(([state, label]) => (
          <li key={state}>
            <svg {...SAMPLE} class={`node ${state}`}>
              <path {...STROKE} />
              {state !== 'normal' && <path {...STROKE} class="dashes" />}
            </svg>
            {label}
          </li>
        ))}
      </ul>
      {showsRanges && (
        <ul class="legend" aria-label="Legend of the inner circle">
          <li>Ranges (inner)</li>
          {Object.entries(RANGE_STATES).map(([state, label]) => (
            <li key={state}>
              <svg {...SAMPLE} class="tokens">
                <path {...STROKE} class={state} />
              </svg>
              {label}
            </li>
          ))}
        </ul>
      )}
    </>
  )
}
