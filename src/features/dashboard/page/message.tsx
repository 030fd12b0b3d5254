/** Renders a message from an agent. Each command in backticks gets a copy button. */
import { useRef, useState } from 'preact/hooks'

export function AgentMessage({ text }: { readonly text: string }) {
  return (
    <>
      {text
        .split('`')
        .map((part, i) => (i % 2 === 1 ? <CopyableCommand key={i}>{part}</CopyableCommand> : part))}
    </>
  )
}

/** How long the button shows that it has copied. */
const COPIED_FEEDBACK_MS = 1500

export function CopyableCommand({ children: text }: { readonly children: string }) {
  const codeRef = useRef<HTMLElement>(null)
  const [isCopied, setCopied] = useState(false)
  const copy = async (): Promise<void> => {
    // The clipboard is unavailable to pages served over plain HTTP from another host. There the
    // text is selected instead.
    const write = (): Promise<boolean> =>
      navigator.clipboard.writeText(text).then(
        () => true,
        () => false,
      )
    const didCopy = isSecureContext && (await write())
    if (!didCopy && codeRef.current !== null) getSelection()?.selectAllChildren(codeRef.current)
    setCopied(didCopy)
    setTimeout(() => setCopied(false), COPIED_FEEDBACK_MS)
  }
  return (
    <span class="command">
      <code ref={codeRef}>{text}</code>
      <button
        type="button"
        class={isCopied ? 'copied' : ''}
        aria-label={isCopied ? 'Copied' : 'Copy'}
        onClick={() => void copy()}
      />
    </span>
  )
}
