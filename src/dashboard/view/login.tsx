/** Asks for the token. */
import { useSignal } from '@preact/signals'
import { failureOf } from '../page/failure.ts'
import { signIn } from './session.ts'

export function Login() {
  const token = useSignal('')
  const problem = useSignal('')
  const isChecking = useSignal(false)
  const submit = async (event: SubmitEvent) => {
    event.preventDefault()
    problem.value = ''
    isChecking.value = true
    await signIn(token.value.trim()).catch((error) => {
      problem.value = `${failureOf(error).message}.`
    })
    isChecking.value = false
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
        It is the option <code>token</code> of <code>dashboard()</code> in a service, or{' '}
        <code>http_token</code> in the configuration of an agent.
      </p>
      <p id="token-problem" class="problem" role="alert">
        {problem}
      </p>
      <button type="submit" disabled={isChecking.value}>
        {isChecking.value ? 'Checking…' : 'Open'}
      </button>
    </form>
  )
}
