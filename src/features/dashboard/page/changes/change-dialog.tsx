/** The dialog for one change: it previews the effect, then submits the change. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import * as v from 'valibot'
import type { PreviewResponse } from '../../../../client/api/change-schemas.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { CLUSTER_ID_HEADER, HOST_ID_HEADER } from '../../../../client/api/identity-headers.ts'
import { DROP_WAIT_MS } from '../../../../client/keyspace-drop.ts'
import { getResponseSchema, type HttpRequestSpec } from '../../../../client/api/route-types.ts'
import {
  isErrorResponse,
  formatRequestError,
  sendJsonRequest as request,
  RESPONSE_TIMEOUT_MS,
} from '../live/api.ts'
import type { HistoryEntry } from '../past/history.ts'
import { CopyableCommand, AgentMessage } from '../message.tsx'
import type { ChangeDraft, DraftInput } from './draft.ts'
import { OutdatedNotice, type OutdatedPreview } from './outdated-notice.tsx'
import { Preview } from './preview.tsx'

export interface ChangeTarget {
  readonly hostId: string
  /** Null if there is no ring. */
  readonly clusterId: string | null
}

interface ChangeDialogProps {
  readonly draft: ChangeDraft
  /**
   * The agent and cluster that the page showed when the dialog opened. The page's address may lead
   * to another agent by now.
   */
  readonly target: ChangeTarget
  /** The agent's events, which say what has outdated a preview. */
  readonly entries: readonly HistoryEntry[]
  readonly onSubmitted: () => void
  readonly onClose: () => void
}

const SUBMITTED_MESSAGE = 'Submitted. The change continues even if you close this page.'
const UNKNOWN_OUTCOME_MESSAGE =
  'No response from the agent. The change may have been applied; check before you retry.'

/** The dialog's progress: nothing sent yet, previewed, rejected or submitted. */
type Stage =
  | { readonly kind: 'open' }
  | { readonly kind: 'previewed'; readonly preview: PreviewResponse }
  | { readonly kind: 'rejected'; readonly message: string }
  | { readonly kind: 'submitted' }

export function ChangeDialog({ draft, target, entries, onSubmitted, onClose }: ChangeDialogProps) {
  const dialogRef = useRef<HTMLDialogElement>(null)
  const statusRef = useRef<HTMLDivElement>(null)
  const initialValues = Object.fromEntries(
    (draft.fields ?? []).map(({ name, value }) => [name, value]),
  )
  const [input, setInput] = useState<DraftInput>({ values: initialValues, isRiskAccepted: false })
  const [typedText, setTyped] = useState('')
  const [stage, setStage] = useState<Stage>({ kind: 'open' })
  /** Whether the change has been sent and its response is pending. */
  const [isSent, setSent] = useState(false)
  const [outdated, setOutdated] = useState<OutdatedPreview | undefined>(undefined)
  /** Whether the user has confirmed the preview that replaced an outdated one. */
  const [isReviewed, setReviewed] = useState(false)
  /** The time of the last event before the latest preview. */
  const previewedAfter = useRef(0)
  const latestEntries = useRef(entries)
  latestEntries.current = entries
  const { build, command, problem, warning } = draft.request(input)
  /** Responses to earlier requests are ignored, because the input has changed since. */
  const latestRequestId = useRef(0)
  const send = async (dry: boolean): Promise<void> => {
    const requestId = ++latestRequestId.current
    const updateStage = (nextStage: Stage): void => {
      if (requestId === latestRequestId.current) setStage(nextStage)
    }
    if (problem !== undefined) {
      updateStage({ kind: 'rejected', message: problem })
      return
    }
    const post = (spec: HttpRequestSpec) =>
      request({
        ...spec,
        headers: buildIdentityHeaders(draft, target),
        timeoutMs: RESPONSE_TIMEOUT_MS + DROP_WAIT_MS,
      })
    /** Resolves to false if the agent finds the preview on the screen outdated. */
    const submit = async (): Promise<boolean> => {
      try {
        await post(build(false, stage.kind === 'previewed' ? stage.preview : undefined))
        return true
      } catch (error) {
        if (!(error instanceof ClientError) || error.code !== 'change.outdated') throw error
        // What the user confirmed was another plan.
        setTyped('')
        setReviewed(false)
        setOutdated({ why: error.message, after: previewedAfter.current })
        updateStage({ kind: 'open' })
        return false
      }
    }
    let mayBeApplied = !dry
    if (!dry) {
      setSent(true)
      setOutdated(undefined)
    }
    try {
      if (!dry && (await submit())) {
        updateStage({ kind: 'submitted' })
        onSubmitted()
      } else {
        mayBeApplied = false
        previewedAfter.current = latestEntries.current.at(-1)?.time ?? 0
        const preview = v.parse(getResponseSchema('POST /v1/changes'), await post(build(true)))
        updateStage({ kind: 'previewed', preview })
      }
    } catch (error) {
      const isUnknown = mayBeApplied && !isErrorResponse(error)
      const message = isUnknown ? UNKNOWN_OUTCOME_MESSAGE : formatRequestError(error)
      updateStage({ kind: 'rejected', message })
    }
    if (!dry) setSent(false)
  }
  useEffect(() => dialogRef.current?.showModal(), [])
  // A change with input fields is previewed on request, not on every keystroke.
  const isPreviewedAtOnce = draft.hasPreview && draft.fields === undefined
  // A layout effect, because on a busy page the next key press can precede the next frame, and
  // Enter must not act on a stale preview.
  useLayoutEffect(() => {
    latestRequestId.current++
    setStage({ kind: 'open' })
    if (isPreviewedAtOnce) void send(true)
  }, [input])
  const canSubmit = draft.hasPreview
    ? stage.kind === 'previewed' &&
      (stage.preview.verdict === 'done' || stage.preview.verdict === 'waits')
    : stage.kind !== 'submitted'
  // A row key may begin or end with a space, so the untrimmed input is accepted too.
  const isConfirmed =
    draft.confirmationText === undefined
      ? outdated === undefined || isReviewed
      : [typedText, typedText.trim()].includes(draft.confirmationText)
  const isSubmitting = isSent && outdated === undefined
  return (
    <dialog ref={dialogRef} class="card" onClose={onClose} aria-labelledby="change-title">
      <form
        class="change"
        onSubmit={(event) => {
          event.preventDefault()
          // Pressing Enter twice must submit the change only once.
          if (isSent || stage.kind === 'submitted') return
          if (canSubmit && !isConfirmed) return
          // A further Enter must not submit the next preview unseen, and the controls may disappear.
          if (canSubmit || document.activeElement instanceof HTMLButtonElement)
            statusRef.current?.focus()
          void send(draft.hasPreview && !canSubmit)
        }}
        onKeyDown={(event) => {
          if (event.key !== 'Enter' || event.target instanceof HTMLTextAreaElement) return
          // In a field, Enter only previews. The key may also still be down from opening the dialog.
          const isInField =
            event.target instanceof HTMLInputElement && event.target.name !== 'confirm'
          if (event.repeat || (isInField && canSubmit)) event.preventDefault()
        }}
      >
        <h2 id="change-title">{draft.title}</h2>
        {draft.description !== undefined && <p class="free-text">{draft.description}</p>}
        <Fields draft={draft} input={input} isSent={isSent} onInputChange={setInput} />
        <div role="status" ref={statusRef} tabIndex={-1}>
          {outdated !== undefined && <OutdatedNotice {...{ outdated, entries, stage }} />}
          {stage.kind === 'previewed' && <Preview preview={stage.preview} />}
          {canSubmit && warning !== undefined && <p class="critical">Warning: {warning}</p>}
          {stage.kind === 'rejected' && (
            <p class="critical">
              <AgentMessage text={stage.message} />
            </p>
          )}
          {isSubmitting && <p class="soft">Waiting for the agent's response …</p>}
          {stage.kind === 'submitted' && <p>{draft.doneMessage ?? SUBMITTED_MESSAGE}</p>}
        </div>
        {stage.kind !== 'submitted' && canSubmit && draft.confirmationText !== undefined && (
          <label>
            To confirm, type <strong>{draft.confirmationText}</strong>{' '}
            <input
              name="confirm"
              autocomplete="off"
              spellcheck={false}
              value={typedText}
              onInput={(event) => setTyped(event.currentTarget.value)}
            />
          </label>
        )}
        {canSubmit && outdated !== undefined && draft.confirmationText === undefined && (
          <label>
            <input
              type="checkbox"
              checked={isReviewed}
              onChange={(event) => setReviewed(event.currentTarget.checked)}
            />{' '}
            I have read the new preview
          </label>
        )}
        <p class="soft">
          Equivalent command: <CopyableCommand>{command}</CopyableCommand>
        </p>
        <p class="buttons">
          {stage.kind !== 'submitted' && (
            <button
              type="submit"
              class="strong"
              disabled={isSent || (canSubmit && !isConfirmed)}
              onClick={(event) => {
                // Otherwise the second click of a double click on "Preview" would submit the change
                // unseen.
                if (event.detail > 1) event.preventDefault()
              }}
            >
              {isSubmitting ? 'Submitting …' : canSubmit ? draft.title : 'Preview'}
            </button>
          )}
          <button type="button" onClick={() => dialogRef.current?.close()}>
            Close
          </button>
        </p>
      </form>
    </dialog>
  )
}

/** Builds the headers that make an agent reject a request intended for another agent or cluster. */
function buildIdentityHeaders(
  { targetsAgent }: ChangeDraft,
  { hostId, clusterId }: ChangeTarget,
): Record<string, string> {
  return {
    ...(targetsAgent === true && { [HOST_ID_HEADER]: hostId }),
    ...(clusterId !== null && { [CLUSTER_ID_HEADER]: clusterId }),
  }
}

interface FieldsProps {
  readonly draft: ChangeDraft
  readonly input: DraftInput
  /** Disables editing while the change is in flight, since an edit would discard its response. */
  readonly isSent: boolean
  readonly onInputChange: (input: DraftInput) => void
}

type Control = HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement

function Fields({ draft, input, isSent, onInputChange }: FieldsProps) {
  const { values, isRiskAccepted } = input
  const set = (name: string, value: string): void =>
    onInputChange({ isRiskAccepted, values: { ...values, [name]: value } })
  return (
    <>
      {(draft.fields ?? []).map(({ name, label, choices, isMultiline }) => {
        const controlProps = {
          name,
          value: values[name] ?? '',
          onInput: ({ currentTarget }: { readonly currentTarget: Control }) =>
            set(name, currentTarget.value),
        }
        const typedText = {
          ...controlProps,
          autocomplete: 'off',
          spellcheck: false,
          readOnly: isSent,
        }
        return (
          <label key={name}>
            {label}{' '}
            {choices !== undefined ? (
              <select {...controlProps} disabled={isSent}>
                {choices.map((each) => (
                  <option key={each} value={each}>
                    {each}
                  </option>
                ))}
              </select>
            ) : isMultiline === true ? (
              <textarea rows={3} {...typedText} />
            ) : (
              <input {...typedText} />
            )}
          </label>
        )
      })}
      {draft.risk !== undefined && (
        <label>
          <input
            type="checkbox"
            checked={isRiskAccepted}
            disabled={isSent}
            onChange={(event) =>
              onInputChange({ values, isRiskAccepted: event.currentTarget.checked })
            }
          />{' '}
          {draft.risk}
        </label>
      )}
    </>
  )
}
