/**
 * The page header: the cluster, the agent whose view is shown, and links to the other agents'
 * dashboards.
 */
import { compareNatural } from '../../../../base/text/natural-order.ts'
import { getAgentTime, hasToken, setToken } from '../live/api.ts'
import type { LiveState } from '../live/live.ts'
import { getDashboardUrl } from '../live/dashboard-url.ts'
import type { DashboardView } from '../live/view.ts'
import { formatTimeOfDay } from '../format.ts'

interface PageHeaderProps {
  readonly liveState: LiveState
  readonly view: DashboardView
  readonly onTokenChange: () => void
}

export function PageHeader({ liveState, view, onTokenChange }: PageHeaderProps) {
  const { status, self, access } = view
  const others = status.nodes
    .filter(({ hostId, state }) => hostId !== self.hostId && state !== 'left')
    .sort((a, b) => compareNatural(a.name, b.name))
    .flatMap((node) => {
      const url = getDashboardUrl(node, self, location)
      return url === undefined ? [] : [{ url, name: node.name, liveness: node.liveness }]
    })
  const isOnApplicationHost = status.applicationHosts?.some(({ hostId }) => hostId === self.hostId)
  const signOut = (): void => {
    setToken('')
    onTokenChange()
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
          as seen by {isOnApplicationHost && 'the application host '}
          {self.name}
          {liveState.unreachableSince === undefined
            ? ''
            : ` at ${formatTimeOfDay(view.time, getAgentTime())}`}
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
