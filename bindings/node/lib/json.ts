/**
 * Ids, indexes and terms are bigints, which `JSON.stringify` rejects. So every object that contains
 * them has a `toJSON` method.
 *
 * @internal
 */

/**
 * Adds `toJSON` to an object or array. The method is not enumerable, so that printing, comparing,
 * copying and sending to a worker see only the data.
 */
export function withJson<T extends object>(object: T): T {
  return Object.defineProperty(object, 'toJSON', { value: toJSON });
}

function toJSON(this: object): object {
  return Array.isArray(this) ? this.map(exact) : jsonOf(this);
}

/** The same properties, without bigints at any depth. */
export function jsonOf(properties: object): object {
  const written = Object.entries(properties).map(([name, value]) => [name, exact(value)]);
  return Object.fromEntries(written) as object;
}

function exact(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(exact);
  if (typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)) {
    return (value as { toJSON?(): unknown }).toJSON?.() ?? jsonOf(value);
  }
  if (typeof value !== 'bigint') return value;
  return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
}
