/**
 * The dashboard's root component: the cluster as one agent sees it, with the most important panels
 * first.
 */
import { useEffect, useMemo, useState } from 'preact/hooks'
import { shown } from '../base/shown.js'
import { Operate } from './changes/operate.js'
import { Live, type LiveState } from './live/live.js'
import type { View } from './live/view.js'
import { momentsIn, type PastMoment } from './past/moments.js'
import { PastPanel } from './past/past-panel.js'
import { CopiesPanel } from './panels/copies-panel.js'
import { DatabasesPanel } from './panels/databases-panel.js'
import { FiguresPanel } from './panels/figures-panel.js'
import { HeadlinePanel, stateOf } from './panels/headline-panel.js'
import { LocksPanel } from './panels/locks-panel.js'
import { MovesPanel } from './panels/moves-panel.js'
import { NodesPanel } from './panels/nodes-panel.js'
import { SettingsPanel } from './panels/settings-panel.js'
import { ServicesPanel } from './panels/services-panel.js'
import { SignIn } from './panels/sign-in.js'
import { TopLine } from './panels/top-line.js'
import { RingPanel } from './ring/ring-panel.js'

/** Used while the agent is unresponsive, so that no action buttons are shown. */
const NONE: readonly string[] = []

export function App() {
  const [known, live] = useLive()
  const { view, events, refusal } = known
  const [chosen, toggle] = useChosen(view)
  useTab(known)
  const [dragged, setPast] = useState<PastMoment | undefined>(undefined)
  const moments = useMemo(() => momentsIn(events), [events])
  // A point in the timeline omits unchanged state, which later events fill in, so look up its
  // latest version.
  const past = dragged && (moments.find(({ id }) => id === dragged.id) ?? dragged)
  // Memoized, because these panels change only with the next view and not with each event.
  const panels = useMemo(() => {
    if (view === undefined) return null
    return (
      <>
        <MovesPanel moves={view.moves} />
        <FiguresPanel view={view} />
        <div class="columns">
          <div>
            <NodesPanel view={view} chosen={chosen} onChoose={toggle} />
            <ServicesPanel time={view.time} />
            <CopiesPanel view={view} />
            <DatabasesPanel time={view.time} />
            <LocksPanel time={view.time} />
          </div>
          <RingPanel view={view} past={past} chosen={chosen} onChoose={toggle} />
        </div>
      </>
    )
  }, [view, past, chosen])
  if (refusal !== undefined) return <SignIn refusal={refusal} onSignedIn={() => live.resume()} />
  if (view === undefined) {
    const isSilent = known.silentSince !== undefined
    return (
      <main class="quiet">{isSilent ? 'Cannot reach the agent. Retrying …' : 'Loading …'}</main>
    )
  }
  return (
    <Operate
      self={{ hostId: view.self.hostId, clusterId: view.cluster.clusterId }}
      roles={known.silentSince === undefined ? view.access.roles : NONE}
      onAsked={() => live.lookSoon()}
    >
      <TopLine known={known} view={view} onSigned={() => live.resume()} />
      <main>
        <HeadlinePanel known={known} view={view} />
        {panels}
        <PastPanel
          moments={moments}
          nodes={view.status.nodes}
          at={past}
          now={view.time}
          onMove={setPast}
        />
        <SettingsPanel epoch={view.cluster.epoch} />
      </main>
    </Operate>
  )
}

/** Returns the node (name or host ID) in the URL fragment, which makes a selection shareable. */
const nodeInAddress = (): string => new URLSearchParams(location.hash.slice(1)).get('node') ?? ''

/** Returns the host ID of the selected node, and a function that toggles the selection. */
function useChosen(view: View | undefined): readonly [string | undefined, (id: string) => void] {
  const [wanted, setWanted] = useState(nodeInAddress)
  useEffect(() => {
    const follow = (): void => setWanted(nodeInAddress())
    addEventListener('hashchange', follow)
    return () => removeEventListener('hashchange', follow)
  }, [])
  const nodes = view?.status.nodes ?? []
  const called = (name: string | undefined) => nodes.filter((node) => node.name === name)
  const chosen = (nodes.find(({ hostId }) => hostId === wanted) ?? called(wanted)[0])?.hostId
  const toggle = (hostId: string): void => {
    const next = hostId === chosen ? '' : hostId
    const name = nodes.find((node) => node.hostId === next)?.name
    const node = name !== undefined && called(name).length === 1 ? name : next
    setWanted(next)
    history.replaceState(null, '', `#${node && new URLSearchParams({ node }).toString()}`)
  }
  return [chosen, toggle]
}

/** Shows the state in the title and the icon of the tab, for people who have several clusters open. */
function useTab(known: LiveState): void {
  const { view, refusal } = known
  const state = view && stateOf(known, view)
  const title =
    refusal === undefined
      ? view && `${state?.says ?? ''} ${view.status.cluster}`
      : `Sign in: ${location.host}`
  useEffect(() => {
    if (title !== undefined) document.title = shown(title)
    const icon = document.querySelector<HTMLLinkElement>('link[rel=icon]')
    if (icon !== null && state !== undefined)
      icon.href = icon.href.replace(/%23\w{6}/, `%23${COLOURS[state.tone]}`)
  }, [title, state?.tone])
}

/** Always the light theme's colours: the tab follows the browser's theme, not the page's. */
const COLOURS = { well: '1a9c6e', warn: 'd98a1e', bad: 'd93a2e' }

/** Subscribes to the cluster state. Polls rarely while the page is hidden. */
function useLive(): readonly [LiveState, Live] {
  const live = useMemo(() => new Live((news) => setKnown(news)), [])
  const [known, setKnown] = useState(live.known)
  useEffect(() => {
    const follow = (): void => (document.hidden ? live.rest() : live.resume())
    follow()
    document.addEventListener('visibilitychange', follow)
    return () => document.removeEventListener('visibilitychange', follow)
  }, [live])
  return [known, live]
}
