/**
 * The buttons for changes, each of which opens the dialog of its change. A user whose token does not have
 * the role for a change does not see its button.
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
  /** The roles of the token of this page. */
  readonly roles: readonly string[]
  /** Opens the dialog of a change. */
  readonly open: (draft: Draft) => void
}

const Operator = createContext<Operating>({ roles: [], open: () => undefined })

interface OperateProps {
  /** Who answers the page now. */
  readonly self: Meant
  readonly roles: readonly string[]
  /** Called once any change was asked for. */
  readonly onAsked: () => void
  readonly children: ComponentChildren
}

/** Gives the buttons inside it the roles of the user, and shows the dialog of the one that was pressed. */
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
  /** The title of the draft when absent. */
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
