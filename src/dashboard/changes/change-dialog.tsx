/** The dialog for one change: it previews the effect, then submits the change. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import * as v from 'valibot'
import type { PreviewAnswer } from '../../client/change-answers.js'
import { MEANT_CLUSTER, MEANT_HOST } from '../../client/meant.js'
import { shapeOf } from '../../client/question.js'
import { isRefusal, sayFailure, send as request } from '../live/api.js'
import { Command, Said } from '../said.js'
import type { Draft, DraftInput } from './draft.js'
import { Preview } from './preview.js'

export interface Meant {
  readonly hostId: string
  /** Null if there is no ring. */
  readonly clusterId: string | null
}

interface ChangeDialogProps {
  readonly draft: Draft
  /**
   * The agent and cluster that the page showed when the dialog opened. The page's address may lead
   * to another agent by now.
   */
  readonly meant: Meant
  readonly onAsked: () => void
  readonly onClose: () => void
}

const GOES_ON = 'Submitted. The change continues even if you close this page.'
const UNSURE =
  'No response from the agent. The change may have been applied; check before you retry.'

/** The dialog's progress: nothing sent yet, previewed, rejected or submitted. */
type Stage =
  | { readonly kind: 'open' }
  | { readonly kind: 'previewed'; readonly preview: PreviewAnswer }
  | { readonly kind: 'refused'; readonly says: string }
  | { readonly kind: 'asked' }

export function ChangeDialog({ draft, meant, onAsked, onClose }: ChangeDialogProps) {
  const place = useRef<HTMLDialogElement>(null)
  const first = Object.fromEntries((draft.fields ?? []).map(({ name, value }) => [name, value]))
  const [given, setGiven] = useState<DraftInput>({ values: first, isRisked: false })
  const [typed, setTyped] = useState('')
  const [stage, setStage] = useState<Stage>({ kind: 'open' })
  /** Whether the change has been sent and its response is pending. */
  const [isSent, setSent] = useState(false)
  const { question, command, problem } = draft.request(given)
  /** Responses to earlier requests are ignored, because the input has changed since. */
  const turn = useRef(0)
  const send = async (dry: boolean): Promise<void> => {
    const own = ++turn.current
    const tell = (news: Stage): void => {
      if (own === turn.current) setStage(news)
    }
    if (problem !== undefined) {
      tell({ kind: 'refused', says: problem })
      return
    }
    if (!dry) setSent(true)
    try {
      const answer = await request({ ...question(dry), headers: headersFor(draft, meant) })
      if (dry) tell({ kind: 'previewed', preview: v.parse(shapeOf('POST /v1/changes'), answer) })
      else {
        tell({ kind: 'asked' })
        onAsked()
      }
    } catch (error) {
      tell({ kind: 'refused', says: dry || isRefusal(error) ? sayFailure(error) : UNSURE })
    }
    if (!dry) setSent(false)
  }
  useEffect(() => place.current?.showModal(), [])
  // A change with input fields is previewed on request, not on every keystroke.
  const isPreviewedAtOnce = draft.previewed && draft.fields === undefined
  // A layout effect, because on a busy page the next key press can precede the next frame, and
  // Enter must not act on a stale preview.
  useLayoutEffect(() => {
    turn.current++
    setStage({ kind: 'open' })
    if (isPreviewedAtOnce) void send(true)
  }, [given])
  const isGood = draft.previewed
    ? stage.kind === 'previewed' &&
      (stage.preview.verdict === 'done' || stage.preview.verdict === 'waits')
    : stage.kind !== 'asked'
  // A row key may begin or end with a space, so the untrimmed input is accepted too.
  const isTyped = draft.typed === undefined || [typed, typed.trim()].includes(draft.typed)
  return (
    <dialog ref={place} class="card" onClose={onClose} aria-labelledby="change-title">
      <form
        class="change"
        onSubmit={(event) => {
          event.preventDefault()
          // Pressing Enter twice must submit the change only once.
          if (isSent || stage.kind === 'asked') return
          if (!isGood || isTyped) void send(draft.previewed && !isGood)
        }}
      >
        <h2 id="change-title">{draft.title}</h2>
        {draft.says !== undefined && <p class="words">{draft.says}</p>}
        <Fields draft={draft} given={given} isSent={isSent} onGiven={setGiven} />
        <div role="status">
          {stage.kind === 'previewed' && <Preview preview={stage.preview} />}
          {stage.kind === 'refused' && (
            <p class="grave">
              <Said text={stage.says} />
            </p>
          )}
          {stage.kind === 'asked' && <p>{draft.done ?? GOES_ON}</p>}
        </div>
        {stage.kind !== 'asked' && isGood && draft.typed !== undefined && (
          <label>
            To confirm, type <strong>{draft.typed}</strong>{' '}
            <input
              name="confirm"
              autocomplete="off"
              spellcheck={false}
              value={typed}
              onInput={(event) => setTyped(event.currentTarget.value)}
            />
          </label>
        )}
        <p class="soft">
          Equivalent command: <Command>{command}</Command>
        </p>
        <p class="buttons">
          {stage.kind !== 'asked' && (
            <button
              type="submit"
              class="strong"
              disabled={isGood && !isTyped}
              onClick={(event) => {
                // Otherwise the second click of a double click on "Preview" would submit the change
                // unseen.
                if (event.detail > 1) event.preventDefault()
              }}
            >
              {isGood ? draft.title : 'Preview'}
            </button>
          )}
          <button type="button" onClick={() => place.current?.close()}>
            {stage.kind === 'asked' ? 'Close' : 'Cancel'}
          </button>
        </p>
      </form>
    </dialog>
  )
}

/** Builds the headers that make an agent reject a request intended for another agent or cluster. */
function headersFor({ isOwn }: Draft, { hostId, clusterId }: Meant): Record<string, string> {
  return {
    ...(isOwn === true && { [MEANT_HOST]: hostId }),
    ...(clusterId !== null && { [MEANT_CLUSTER]: clusterId }),
  }
}

interface FieldsProps {
  readonly draft: Draft
  readonly given: DraftInput
  /** Disables editing while the change is in flight, since an edit would discard its response. */
  readonly isSent: boolean
  readonly onGiven: (given: DraftInput) => void
}

type Control = HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement

function Fields({ draft, given, isSent, onGiven }: FieldsProps) {
  const { values, isRisked } = given
  const set = (name: string, value: string): void =>
    onGiven({ isRisked, values: { ...values, [name]: value } })
  return (
    <>
      {(draft.fields ?? []).map(({ name, label, among, isLong }) => {
        const held = {
          name,
          value: values[name] ?? '',
          onInput: ({ currentTarget }: { readonly currentTarget: Control }) =>
            set(name, currentTarget.value),
        }
        const typed = { ...held, autocomplete: 'off', spellcheck: false, readOnly: isSent }
        return (
          <label key={name}>
            {label}{' '}
            {among !== undefined ? (
              <select {...held} disabled={isSent}>
                {among.map((each) => (
                  <option key={each} value={each}>
                    {each}
                  </option>
                ))}
              </select>
            ) : isLong === true ? (
              <textarea rows={3} {...typed} />
            ) : (
              <input {...typed} />
            )}
          </label>
        )
      })}
      {draft.risk !== undefined && (
        <label>
          <input
            type="checkbox"
            checked={isRisked}
            disabled={isSent}
            onChange={(event) => onGiven({ values, isRisked: event.currentTarget.checked })}
          />{' '}
          {draft.risk}
        </label>
      )}
    </>
  )
}
