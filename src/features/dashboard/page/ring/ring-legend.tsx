/**
 * The legend of the ring picture, with only the marks that it currently has. The samples use the
 * picture's CSS classes, so the two match.
 */
import type { ComponentChildren } from 'preact'
import type { DrawnNode } from './node-layout.ts'
import { getDrawnState } from './node-styles.ts'
import type { RingArc } from '../../../../cli/layout/range-arcs.ts'

interface RingLegendProps {
  readonly nodes: readonly DrawnNode[]
  readonly arcs: readonly RingArc[]
  readonly isMoving: boolean
}

const TRACK = { d: 'M0 7H22', 'stroke-width': 8 } as const
const NODE_STATES = ['standby', 'joining', 'leaving', 'moving', 'suspect', 'down']
const RANGE_STATES = { 'under-replicated': 'under-replicated', unavailable: 'no quorum' }

export function RingLegend({ nodes, arcs, isMoving }: RingLegendProps) {
  const drawn = nodes.filter(({ state }) => state !== 'left')
  const shown = new Set([...drawn.map(getDrawnState), ...arcs.map(({ state }) => state)])
  return (
    <ul class="legend" aria-label="Legend of the ring">
      <Entry label="range, in the colour of its primary replica" classes="ranges">
        <path class="colour-0" d="M0 0H10V14H0Z" />
        <path class="colour-1" d="M11 0H22V14H11Z" />
      </Entry>
      {isMoving && (
        <Entry label="moving range" classes="tracks colour-5">
          <path {...TRACK} class="received" />
          <path {...TRACK} class="flow" />
        </Entry>
      )}
      {Object.entries(RANGE_STATES)
        .filter(([state]) => shown.has(state))
        .map(([state, label]) => (
          <Entry key={state} label={label} classes="tracks">
            <path {...TRACK} class={state} />
          </Entry>
        ))}
      {NODE_STATES.filter((state) => shown.has(state)).map((state) => (
        <Entry key={state} label={`${state} node`} classes={`node ${state}`}>
          <rect x={1} y={1} width={20} height={12} rx={6} />
        </Entry>
      ))}
    </ul>
  )
}

interface EntryProps {
  readonly label: string
  readonly classes: string
  readonly children: ComponentChildren
}

function Entry({ label, classes, children }: EntryProps) {
  return (
    <li>
      <svg width={22} height={14} class={classes} aria-hidden="true">
        {children}
      </svg>
      {label}
    </li>
  )
}
