/** The sign-in form, shown while the agent requires a valid API token. */
import { useState } from 'preact/hooks'
import type { ClientError } from '../../../../client/client-error.ts'
import { hasToken, setToken } from '../live/api.ts'

interface SignInProps {
  readonly error: ClientError
  readonly onSignedIn: () => void
}

export function SignIn({ error, onSignedIn }: SignInProps) {
  const [token, setTokenInput] = useState('')
  const agent = `The agent at ${location.host}`
  const isFirst = error.code === 'token.missing' && !hasToken()
  const isUnknown = error.code === 'token.unknown'
  return (
    <main class="sign-in card">
      <h1>
        {isFirst
          ? `${agent} requires an API token.`
          : isUnknown
            ? `${agent} does not recognize this token.`
            : error.message}
      </h1>
      <form
        onSubmit={(event) => {
          event.preventDefault()
          setToken(token.trim())
          onSignedIn()
        }}
      >
        <label>
          API token{' '}
          <input
            type="password"
            name="token"
            autocomplete="current-password"
            required
            value={token}
            onInput={(event) => setTokenInput(event.currentTarget.value)}
          />
        </label>
        <button type="submit">Sign in</button>
      </form>
      <p class="soft">
        Create a token with <code>murmur access new</code>. Viewing requires the role{' '}
        <code>read</code>, and changes require <code>operate</code>. The browser keeps the token
        until you close this tab.
      </p>
    </main>
  )
}
