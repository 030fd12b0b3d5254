/** The modules of your node. Most chapters add a file to this folder, and a line here. */
import type { Parts, Start } from '../given/node.ts'
import { Hello } from './hello.ts'

export function parts(start: Start): Parts {
  return {
    hello: new Hello(start),
  }
}
