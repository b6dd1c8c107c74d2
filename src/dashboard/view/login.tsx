/** Asks for the token. */
import { useSignal } from '@preact/signals'
import { logIn } from './feed.ts'
import { listener } from './store.ts'

export function Login() {
  const token = useSignal('')
  const problem = useSignal('')
  const submit = async (event: SubmitEvent) => {
    event.preventDefault()
    problem.value = ''
    const isRight = await logIn(token.value.trim(), listener).catch(() => undefined)
    if (isRight === undefined) problem.value = 'No answer. Try again.'
    else if (!isRight) problem.value = 'Wrong token.'
  }
  return (
    <form class="card alone" onSubmit={submit}>
      <h1>Folkmoot</h1>
      <label for="token">Token</label>
      <input
        id="token"
        type="password"
        autocomplete="current-password"
        autofocus
        required
        aria-describedby="token-help token-problem"
        value={token}
        onInput={({ currentTarget }) => {
          token.value = currentTarget.value
        }}
      />
      <p id="token-help" class="faint">
        Of an agent, it is <code>http_token</code> in the configuration.
      </p>
      <p id="token-problem" class="problem" role="alert">
        {problem}
      </p>
      <button type="submit">Open</button>
    </form>
  )
}
