/**
 * Buttons that open the dialog of a change. A button is hidden if the user's API token lacks the
 * required role.
 */
import { createContext, type ComponentChildren } from 'preact'
import { useContext, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { HistoryEntry } from '../past/history.ts'
import { ChangeDialog, type ChangeTarget } from './change-dialog.tsx'
import type { ChangeDraft } from './draft.ts'

interface OpenDialog {
  readonly draft: ChangeDraft
  readonly target: ChangeTarget
  /** The panel of the button that opened it. */
  readonly panel: HTMLElement | null | undefined
}

interface ChangeContextValue {
  /** The roles of the page's API token. */
  readonly roles: readonly string[]
  /** Opens the dialog of a change. */
  readonly open: (draft: ChangeDraft) => void
}

const ChangeContext = createContext<ChangeContextValue>({ roles: [], open: () => undefined })

interface ChangeProviderProps {
  /** The agent and cluster that currently serve the page. */
  readonly self: ChangeTarget
  readonly roles: readonly string[]
  readonly entries: readonly HistoryEntry[]
  /** Called after any change has been submitted. */
  readonly onSubmitted: () => void
  readonly children: ComponentChildren
}

/**
 * Provides the user's roles to the buttons inside it, and renders the dialog of the button that was
 * pressed.
 */
export function ChangeProvider({
  self,
  roles,
  entries,
  onSubmitted,
  children,
}: ChangeProviderProps) {
  const [opened, open] = useState<OpenDialog | undefined>(undefined)
  const openDialog = (draft: ChangeDraft): void =>
    open({ draft, target: self, panel: document.activeElement?.closest('section') })
  return (
    <ChangeContext.Provider value={{ roles, open: openDialog }}>
      {children}
      {opened !== undefined && (
        <ChangeDialog
          draft={opened.draft}
          target={opened.target}
          entries={entries}
          onSubmitted={onSubmitted}
          onClose={() => {
            open(undefined)
            restoreFocus(opened.panel)
          }}
        />
      )}
    </ChangeContext.Provider>
  )
}

/** A closing dialog returns the focus to its button, which the change may have removed by then. */
function restoreFocus(panel: OpenDialog['panel']): void {
  const focused = document.activeElement
  if (focused !== document.body && !focused?.closest('dialog')) return
  const target = panel?.isConnected === true ? panel : document.querySelector('section')
  target?.setAttribute('tabindex', '-1')
  target?.focus()
}

/** Whether the user has a role. */
export function useRole(role: string): boolean {
  return useContext(ChangeContext).roles.includes(role)
}

interface ChangeButtonProps {
  readonly draft: ChangeDraft
  /** The label. The default is the draft's title. */
  readonly children?: ComponentChildren
}

export function ChangeButton({ draft, children }: ChangeButtonProps) {
  const { open } = useContext(ChangeContext)
  const buttonRef = useRef<HTMLButtonElement>(null)
  const isAllowed = useRole(draft.role ?? 'operate')
  // A change may also remove its button some time after the dialog has closed.
  useLayoutEffect(() => {
    const button = buttonRef.current
    const panel = button?.closest('section')
    return () => {
      if (document.activeElement === button) queueMicrotask(() => restoreFocus(panel))
    }
  }, [isAllowed])
  if (!isAllowed) return null
  return (
    <button ref={buttonRef} type="button" aria-label={draft.title} onClick={() => open(draft)}>
      {children ?? draft.title} …
    </button>
  )
}
