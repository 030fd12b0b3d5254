import { render } from 'preact'
import { App } from './app.js'
import { installSanitizer } from './sanitize.js'

installSanitizer()
render(<App />, document.body)
