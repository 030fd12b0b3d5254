/** The modules of your node. Most chapters add a file to this folder, and a line here. */
import type { Parts, Start } from '../given/node.js'
import { Hello } from './hello.js'

export function parts(start: Start): Parts {
  return {
    hello: new Hello(start),
  }
}
