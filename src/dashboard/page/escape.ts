import { type ComponentChildren, options } from 'preact';
import { escapeLines, escapeText } from '../../base/escape-text.js';

/**
 * Escapes all text that the page renders. Names, keys, tags and error messages come from other programs, and a character that
 * changes the writing direction would garble the text around it. The values of form fields are not children, so they stay exact.
 */
export function escapeAllText(): void {
  options.vnode = ({ type, props }) => {
    if (props.children !== undefined)
      props.children = escaped(props.children, type === 'pre' ? escapeLines : escapeText);
  };
}

function escaped(children: ComponentChildren, escapeOne: (text: string) => string): ComponentChildren {
  if (typeof children === 'string') return escapeOne(children);
  return Array.isArray(children) ? children.map((child) => escaped(child, escapeOne)) : children;
}
