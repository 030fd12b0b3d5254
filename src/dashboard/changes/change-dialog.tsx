/** The dialog for one change: it shows what would come of the change, and then asks for it. */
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
  /** null where there is no ring. */
  readonly clusterId: string | null
}

interface ChangeDialogProps {
  readonly draft: Draft
  /** The agent and the cluster that the page showed when the dialog was opened; its address may lead elsewhere now. */
  readonly meant: Meant
  readonly onAsked: () => void
  readonly onClose: () => void
}

const GOES_ON = 'Submitted. The change continues even if you close this page.'
const UNSURE =
  'No response from the agent. The change may have been applied; check before you retry.'

/** How far the dialog is: nothing asked yet, previewed, refused, or asked for. */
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
  /** Whether the change was sent, and the agent has not answered yet. */
  const [isSent, setSent] = useState(false)
  const { question, command, problem } = draft.request(given)
  /** The number of the last request. Answers to earlier ones are ignored: their input has changed since. */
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
  // A change with fields is previewed when its user says so, not at each letter that is typed.
  const isPreviewedAtOnce = draft.previewed && draft.fields === undefined
  // Before the next key, which on a busy page comes before the next frame: Enter must not find the former preview.
  useLayoutEffect(() => {
    turn.current++
    setStage({ kind: 'open' })
    if (isPreviewedAtOnce) void send(true)
  }, [given])
  const isGood = draft.previewed
    ? stage.kind === 'previewed' &&
      (stage.preview.verdict === 'done' || stage.preview.verdict === 'waits')
    : stage.kind !== 'asked'
  // The key of a row may begin or end with a space.
  const isTyped = draft.typed === undefined || [typed, typed.trim()].includes(draft.typed)
  return (
    <dialog ref={place} class="card" onClose={onClose} aria-labelledby="change-title">
      <form
        class="change"
        onSubmit={(event) => {
          event.preventDefault()
          // Whoever presses Enter twice asks for the change once.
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
                // The second click of a double click on "Preview" would ask for the change that is only shown then.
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

/** By which an agent refuses what is meant for another one, or for another cluster. */
function headersFor({ isOwn }: Draft, { hostId, clusterId }: Meant): Record<string, string> {
  return {
    ...(isOwn === true && { [MEANT_HOST]: hostId }),
    ...(clusterId !== null && { [MEANT_CLUSTER]: clusterId }),
  }
}

interface FieldsProps {
  readonly draft: Draft
  readonly given: DraftInput
  /** While the change is under way nothing can be edited: its answer would be ignored. */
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
