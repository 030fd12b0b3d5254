/**
 * Buttons that open the dialog of a change. A button is hidden if the user's API token lacks the
 * required role.
 */
import { createContext, type ComponentChildren } from 'preact'
import { useContext, useState } from 'preact/hooks'
import { ChangeDialog, type Meant } from './change-dialog.js'
import type { Draft } from './draft.js'

interface Opened {
  readonly draft: Draft
  readonly meant: Meant
}

interface Operating {
  /** The roles of the page's API token. */
  readonly roles: readonly string[]
  /** Opens the dialog of a change. */
  readonly open: (draft: Draft) => void
}

const Operator = createContext<Operating>({ roles: [], open: () => undefined })

interface OperateProps {
  /** The agent and cluster that currently serve the page. */
  readonly self: Meant
  readonly roles: readonly string[]
  /** Called after any change has been submitted. */
  readonly onAsked: () => void
  readonly children: ComponentChildren
}

/**
 * Provides the user's roles to the buttons inside it, and renders the dialog of the button that was
 * pressed.
 */
export function Operate({ self, roles, onAsked, children }: OperateProps) {
  const [opened, open] = useState<Opened | undefined>(undefined)
  return (
    <Operator.Provider value={{ roles, open: (draft) => open({ draft, meant: self }) }}>
      {children}
      {opened !== undefined && (
        <ChangeDialog
          draft={opened.draft}
          meant={opened.meant}
          onAsked={onAsked}
          onClose={() => open(undefined)}
        />
      )}
    </Operator.Provider>
  )
}

/** Whether the user has a role. */
export function useRole(role: string): boolean {
  return useContext(Operator).roles.includes(role)
}

interface ChangeButtonProps {
  readonly draft: Draft
  /** The label. The default is the draft's title. */
  readonly children?: ComponentChildren
}

export function ChangeButton({ draft, children }: ChangeButtonProps) {
  const { open } = useContext(Operator)
  if (!useRole(draft.role ?? 'operate')) return null
  return (
    <button type="button" aria-label={draft.title} onClick={() => open(draft)}>
      {children ?? draft.title} …
    </button>
  )
}
