import { isIP } from 'node:net';
import { FlotillaError, identityUri, type NodeId, type NodeRole, serverNameOf } from '../base/index.js';

/** A subject alternative name. */
export interface SubjectName {
  readonly type: 'dns' | 'uri' | 'ip';
  readonly value: string;
}

/** The alternative names of a node: its identity URI, the TLS server name of its role, and its hosts. */
export function nodeNames(role: NodeRole, id: NodeId, hosts: readonly string[]): SubjectName[] {
  return [{ type: 'uri', value: identityUri(role, id) }, dnsName(serverNameOf(role)), ...hostNames(hosts)];
}

/**
 * Converts DNS names, which may begin with `*.`, and IP addresses to alternative names without duplicates.
 *
 * @throws FlotillaError `OPTION_INVALID` when a host is neither
 */
export function hostNames(hosts: readonly string[]): SubjectName[] {
  return normalizeHosts(hosts).map((host) => (isIP(host) === 0 ? dnsName(host) : { type: 'ip', value: host }));
}

/** Hosts as a certificate lists them: in lower case, IPv6 addresses in their shortest form, without duplicates. */
export function normalizeHosts(hosts: readonly string[]): string[] {
  return [...new Set(hosts.map(normalizeHost))];
}

function normalizeHost(host: string): string {
  const text = host
    .trim()
    .replace(/^\[(.*)\]$/, '$1')
    .replace(/%.*$/, '')
    .toLowerCase();
  if (isIP(text) === 6) return new URL(`http://[${text}]`).hostname.slice(1, -1);
  if (isIP(text) === 4) return text;
  if (
    text.length <= 253 &&
    /^(?:\*\.)?[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?(?:\.[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?)*$/.test(text)
  ) {
    return text;
  }
  throw new FlotillaError(
    'OPTION_INVALID',
    `hosts has ${JSON.stringify(host)}; allowed: DNS names and IP addresses, such as localhost,127.0.0.1`,
  );
}

export function dnsName(name: string): SubjectName {
  return { type: 'dns', value: name };
}
