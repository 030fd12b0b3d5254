/** Renders a message from an agent. Each command in backticks gets a copy button. */
import { useRef, useState } from 'preact/hooks'

export function Said({ text }: { readonly text: string }) {
  return (
    <>
      {text.split('`').map((part, i) => (i % 2 === 1 ? <Command key={i}>{part}</Command> : part))}
    </>
  )
}

/** How long the button shows that it has copied. */
const COPIED = 1500

export function Command({ children: text }: { readonly children: string }) {
  const place = useRef<HTMLElement>(null)
  const [isCopied, setCopied] = useState(false)
  const copy = async (): Promise<void> => {
    // The clipboard is unavailable to pages served over plain HTTP from another host. There the
    // text is selected instead.
    const write = (): Promise<boolean> =>
      navigator.clipboard.writeText(text).then(
        () => true,
        () => false,
      )
    const isTaken = isSecureContext && (await write())
    if (!isTaken && place.current !== null) getSelection()?.selectAllChildren(place.current)
    setCopied(isTaken)
    setTimeout(() => setCopied(false), COPIED)
  }
  return (
    <span class="command">
      <code ref={place}>{text}</code>
      <button
        type="button"
        class={isCopied ? 'copied' : ''}
        aria-label={isCopied ? 'Copied' : 'Copy'}
        onClick={() => void copy()}
      />
    </span>
  )
}
