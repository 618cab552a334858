package ottla;

import static java.util.stream.Collectors.joining;

import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** An object in one of ottla's lines, whose numbers are all integers. The JDK has no parser. */
record Json(Map<String, Object> fields) {
    /** Matches a string, a bracket or a literal. A search for it skips commas and colons. */
    private static final Pattern TOKEN = Pattern.compile("\"(?:[^\"\\\\]++|\\\\.)*+\"|[\\[\\]{}]|[-\\w]++");
    private static final Pattern ESCAPE = Pattern.compile("\\\\(?:u(\\p{XDigit}{4})|.)");
    private static final Pattern NEEDS_ESCAPE = Pattern.compile("[\"\\\\\\p{Cntrl}]");

    static Json parse(String line) {
        Matcher tokens = TOKEN.matcher(line);
        return (Json) value(next(tokens), tokens);
    }

    /** Writes an object of strings and numbers. */
    static String write(Map<String, Object> fields) {
        return fields.entrySet().stream()
            .map(field -> quote(field.getKey()) + ":"
                + (field.getValue() instanceof String text ? quote(text) : field.getValue()))
            .collect(joining(",", "{", "}"));
    }

    String text(String name) {
        return (String) fields.get(name);
    }

    byte[] bytes(String name) {
        return text(name) == null ? null : Base64.getDecoder().decode(text(name));
    }

    long number(String name) {
        return (long) fields.get(name);
    }

    Json object(String name) {
        return (Json) fields.get(name);
    }

    List<Json> objects(String name) {
        return ((List<?>) fields.get(name)).stream().map(Json.class::cast).toList();
    }

    private static Object value(String token, Matcher tokens) {
        return switch (token.charAt(0)) {
            case '{' -> {
                Map<String, Object> fields = new HashMap<>();
                while (!"}".equals(next(tokens))) {
                    fields.put(unquote(tokens.group()), value(next(tokens), tokens));
                }
                yield new Json(fields);
            }
            case '[' -> {
                List<Object> items = new ArrayList<>();
                while (!"]".equals(next(tokens))) {
                    items.add(value(tokens.group(), tokens));
                }
                yield items;
            }
            case '"' -> unquote(token);
            case 'n' -> null;
            case 't', 'f' -> Boolean.valueOf(token);
            default -> Long.valueOf(token);
        };
    }

    private static String next(Matcher tokens) {
        if (!tokens.find()) {
            throw new IllegalStateException("ottla's answer is incomplete");
        }
        return tokens.group();
    }

    private static String quote(String text) {
        return '"' + NEEDS_ESCAPE.matcher(text).replaceAll(c -> "\\\\u%04x".formatted(c.group().codePointAt(0))) + '"';
    }

    private static String unquote(String token) {
        return ESCAPE.matcher(token.substring(1, token.length() - 1)).replaceAll(escape -> Matcher.quoteReplacement(
            escape.group(1) == null
                ? escape.group().translateEscapes() : Character.toString(Integer.parseInt(escape.group(1), 16))));
    }
}
