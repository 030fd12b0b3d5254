/**
 * The page header: the cluster, the agent whose view is shown, and links to the other agents'
 * dashboards.
 */
import { natural } from '../../base/natural.js'
import { agentTime, hasToken, setToken } from '../live/api.js'
import type { LiveState } from '../live/live.js'
import { pageOf } from '../live/pages.js'
import type { View } from '../live/view.js'
import { momentOf } from '../words.js'

interface TopLineProps {
  readonly known: LiveState
  readonly view: View
  readonly onSigned: () => void
}

export function TopLine({ known, view, onSigned }: TopLineProps) {
  const { status, self, access } = view
  const others = status.nodes
    .filter(({ hostId, state }) => hostId !== self.hostId && state !== 'left')
    .sort((a, b) => natural(a.name, b.name))
    .flatMap((node) => {
      const url = pageOf(node, self, location)
      return url === undefined ? [] : [{ url, name: node.name, liveness: node.liveness }]
    })
  const signOut = (): void => {
    setToken('')
    onSigned()
  }
  return (
    <header>
      <p class="cluster">
        <svg width="22" height="22" viewBox="0 0 16 16" aria-hidden="true">
          <circle
            {...{ cx: 8, cy: 8, r: 5.5, fill: 'none', stroke: 'currentColor' }}
            stroke-width="3.5"
            stroke-dasharray="9 2.5"
          />
        </svg>
        <strong>{status.cluster}</strong>
        <span class="soft">
          as seen by {self.name}
          {known.silentSince === undefined ? '' : ` at ${momentOf(view.time, agentTime())}`}
        </span>
      </p>
      {others.length > 0 && (
        <details class="others">
          <summary>Other agents</summary>
          <ul class="card">
            {others.map(({ url, name, liveness }) => (
              <li key={url}>
                {/** Keeps the selected node, whose state the other agent may see differently. */}
                <a href={url + location.hash}>{name}</a> {liveness !== 'up' && liveness}
              </li>
            ))}
          </ul>
        </details>
      )}
      {access.name !== null && (
        <p class="who">
          {access.name}
          {access.roles.includes('operate') ? '' : ' (cannot change the cluster)'}
          {hasToken() && (
            <button type="button" class="plain" onClick={signOut}>
              Sign out
            </button>
          )}
        </p>
      )}
    </header>
  )
}
