/**
 * The dashboard's root component: the cluster as one agent sees it, with the most important panels
 * first.
 */
import { useEffect, useMemo, useState } from 'preact/hooks'
import { escapeText } from '../../../base/text/escape-text.ts'
import { ChangeProvider } from './changes/operate.tsx'
import { LiveCluster, type LiveState } from './live/live.ts'
import type { DashboardView } from './live/view.ts'
import { buildHistory, type HistoryEntry } from './past/history.ts'
import { HistoryPanel } from './past/history-panel.tsx'
import { KeyspacesPanel } from './panels/keyspaces-panel.tsx'
import { ChangeStepsPanel } from './panels/change-steps-panel.tsx'
import { DatabasesPanel } from './panels/databases-panel.tsx'
import { FiguresPanel } from './panels/figures-panel.tsx'
import { HeadlinePanel, getBannerState } from './panels/headline-panel.tsx'
import { LocksPanel } from './panels/locks-panel.tsx'
import { MovesPanel } from './panels/moves-panel.tsx'
import { NodesPanel } from './panels/nodes-panel.tsx'
import { OwnershipChangePanel } from './panels/ownership-change.tsx'
import { SettingsPanel } from './panels/settings-panel.tsx'
import { ServicesPanel } from './panels/services-panel.tsx'
import { SignIn } from './panels/sign-in.tsx'
import { PageHeader } from './panels/page-header.tsx'
import { RingPanel } from './ring/ring-panel.tsx'

/** Used while the agent is unresponsive, so that no action buttons are shown. */
const NO_ROLES: readonly string[] = []

export function App() {
  const [liveState, live] = useLive()
  const { view, events, changes, authError } = liveState
  const [selected, toggle] = useSelectedNode(view)
  useTabStatus(liveState)
  const [draggedEntry, setPast] = useState<HistoryEntry | undefined>(undefined)
  const historyEntries = useMemo(() => buildHistory(events), [events])
  // A point in the timeline omits unchanged state, which later events fill in, so look up its
  // latest version.
  const pastEntry =
    draggedEntry && (historyEntries.find(({ id }) => id === draggedEntry.id) ?? draggedEntry)
  const isOutdated = liveState.unreachableSince !== undefined
  // Memoized, because these panels change only with the next view and not with each event.
  const panels = useMemo(() => {
    if (view === undefined) return null
    return (
      <div class="columns">
        <RingPanel view={view} pastEntry={pastEntry} selectedHostId={selected} onSelect={toggle} />
        <div>
          {!isOutdated && <MovesPanel moves={view.moves} />}
          <FiguresPanel view={view} />
          <NodesPanel
            view={view}
            isOutdated={isOutdated}
            selectedHostId={selected}
            onSelect={toggle}
          />
          {!isOutdated && <ChangeStepsPanel changes={changes} events={events} view={view} />}
          <OwnershipChangePanel change={changes[0]} />
          <ServicesPanel time={view.time} isOutdated={isOutdated} />
          <KeyspacesPanel view={view} />
          <DatabasesPanel time={view.time} />
          <LocksPanel time={view.time} />
        </div>
      </div>
    )
  }, [view, pastEntry, selected, isOutdated])
  if (authError !== undefined) return <SignIn error={authError} onSignedIn={() => live.resume()} />
  if (view === undefined) {
    return (
      <main class="quiet">{isOutdated ? 'Cannot reach the agent. Retrying …' : 'Loading …'}</main>
    )
  }
  return (
    <ChangeProvider
      self={{ hostId: view.self.hostId, clusterId: view.cluster.clusterId }}
      roles={isOutdated ? NO_ROLES : view.access.roles}
      entries={historyEntries}
      onSubmitted={() => live.refreshSoon()}
    >
      <PageHeader liveState={liveState} view={view} onTokenChange={() => live.resume()} />
      <main class={isOutdated ? 'outdated' : undefined}>
        <HeadlinePanel liveState={liveState} view={view} />
        {panels}
        <HistoryPanel
          entries={historyEntries}
          selectedEntry={pastEntry}
          now={view.time}
          onSelect={setPast}
        />
        <SettingsPanel epoch={view.cluster.epoch} />
      </main>
    </ChangeProvider>
  )
}

/** Returns the node (name or host ID) in the URL fragment, which makes a selection shareable. */
const readNodeFromUrl = (): string => new URLSearchParams(location.hash.slice(1)).get('node') ?? ''

/** Returns the host ID of the selected node, and a function that toggles the selection. */
function useSelectedNode(
  view: DashboardView | undefined,
): readonly [string | undefined, (id: string) => void] {
  const [wanted, setWanted] = useState(readNodeFromUrl)
  useEffect(() => {
    const follow = (): void => setWanted(readNodeFromUrl())
    addEventListener('hashchange', follow)
    return () => removeEventListener('hashchange', follow)
  }, [])
  const nodes = view?.status.nodes.filter(({ state }) => state !== 'left') ?? []
  const findByName = (name: string | undefined) => nodes.filter((node) => node.name === name)
  const selected = (nodes.find(({ hostId }) => hostId === wanted) ?? findByName(wanted)[0])?.hostId
  const toggle = (hostId: string): void => {
    const next = hostId === selected ? '' : hostId
    const name = nodes.find((node) => node.hostId === next)?.name
    const node = name !== undefined && findByName(name).length === 1 ? name : next
    setWanted(next)
    history.replaceState(null, '', `#${node && new URLSearchParams({ node }).toString()}`)
  }
  return [selected, toggle]
}

/**
 * Shows the state in the title and the icon of the tab, for people who have several clusters open.
 */
function useTabStatus(liveState: LiveState): void {
  const { view, authError } = liveState
  const state = view && getBannerState(liveState, view)
  const title =
    authError === undefined
      ? view && `${state?.cause ?? ''} ${view.status.cluster}`
      : `Sign in: ${location.host}`
  useEffect(() => {
    if (title !== undefined) document.title = escapeText(title)
    const icon = document.querySelector<HTMLLinkElement>('link[rel=icon]')
    if (icon !== null && state !== undefined)
      icon.href = icon.href.replace(/%23\w{6}/, `%23${ICON_COLOURS[state.tone]}`)
  }, [title, state?.tone])
}

/** Always the light theme's colours: the tab follows the browser's theme, not the page's. */
const ICON_COLOURS = { ok: '1a9c6e', warn: 'd98a1e', bad: 'd93a2e' }

/** Subscribes to the cluster state. Polls rarely while the page is hidden. */
function useLive(): readonly [LiveState, LiveCluster] {
  const live = useMemo(() => new LiveCluster((nextState) => setLiveState(nextState)), [])
  const [liveState, setLiveState] = useState(live.state)
  useEffect(() => {
    const follow = (): void => (document.hidden ? live.enterBackground() : live.resume())
    follow()
    document.addEventListener('visibilitychange', follow)
    return () => document.removeEventListener('visibilitychange', follow)
  }, [live])
  return [liveState, live]
}
