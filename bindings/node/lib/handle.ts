/** The library's objects. */

import { isExternal } from 'node:util/types';
import { invalidArgument } from './error';
import type { External } from './native';

/** Refers to an object of the library. It cannot be copied, or sent to another thread. */
export class Handle {
  readonly #external: External;

  protected constructor(external: unknown) {
    // JavaScript lets a program call any constructor.
    if (!isExternal(external)) {
      const { name } = new.target;
      const maker = 'open' in new.target ? `\`await ${name}.open(options)\`` : 'the library';
      throw invalidArgument(`a ${name} is not made by \`new\`, but by ${maker}`);
    }
    this.#external = external as External;
  }

  /** @internal */
  get external(): External {
    return this.#external;
  }
}

const classes = new Map<string, Function>();

/** Has the library's objects of the same name become instances of a class. */
export function register(subclass: Function): void {
  classes.set(subclass.name, subclass);
}

/** An object of the library, as an instance of its class. */
export function toHandle(name: string, external: External): Handle {
  return Reflect.construct(classes.get(name) ?? Handle, [external]);
}
