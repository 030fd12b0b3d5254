/** Renders a message from an agent. Each command of its structured advice gets a copy button. */
import { useRef, useState } from 'preact/hooks'
import type { MessageText } from '../../../base/text/message.ts'
import { splitAtCommands, type StructuredAdvice } from './advice.ts'

interface AgentMessageProps {
  readonly text: MessageText
  /** The finding or response that the text was made from. */
  readonly advice?: StructuredAdvice | undefined
}

export function AgentMessage({ text: message, advice }: AgentMessageProps) {
  return (
    <>
      {splitAtCommands(message, advice).map(({ text, isCommand }, i) =>
        isCommand ? <CopyableCommand key={i}>{text}</CopyableCommand> : text,
      )}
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
