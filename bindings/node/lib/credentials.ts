/** The credentials with which a node authenticates to the other nodes of its cluster. */

import { fromNative } from './error';
import { native } from './native';

/** Either a cluster key, or a certificate issued by your own certificate authority. */
export type Credentials =
  | {
      /**
       * One or more cluster keys, separated by spaces. The node authenticates with the first, and
       * accepts nodes that have any of them.
       */
      clusterKey: string;
    }
  | {
      /** The node's certificate: the path of a PEM file, or its content. */
      certificate: string;
      /** The private key of the certificate, in the same way. */
      privateKey: string;
      /** The authorities whose certificates are accepted, in the same way. */
      authorities: string;
    };

/**
 * Generates a new cluster key. Give the same key to all nodes of a cluster, in the option
 * `clusterKey`, and keep it secret.
 */
export function generateClusterKey(): string {
  const key = native.generateClusterKey();
  if (typeof key !== 'string') throw fromNative(key);
  return key;
}
