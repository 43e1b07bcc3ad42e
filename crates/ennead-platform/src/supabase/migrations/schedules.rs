//! Finds the schedules that `pg_cron` refuses. Source: the parser of its version 1.6.5.

use ennead_database::lexer::Token;

/// The least and the greatest value of each field, and the names of its values.
const FIELDS: [(u32, u32, &str); 5] = [
    (0, 59, ""),
    (0, 23, ""),
    (1, 31, ""),
    (1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"),
    (0, 7, "sun mon tue wed thu fri sat"),
];
const DAY: usize = 2;
const WEEKDAY: usize = 4;
const NAMES: &str = "reboot restart yearly annually monthly weekly daily midnight hourly";

/// Returns the refused schedules in a statement. It cannot judge those that are computed.
pub(super) fn refused(tokens: &[Token]) -> Vec<String> {
    let written = (0..tokens.len()).filter_map(|at| of_call(&tokens[at..]));
    written.filter(|schedule| !is_accepted(schedule)).map(str::to_owned).collect()
}

/// Returns the schedule of the call with which the tokens begin.
fn of_call(tokens: &[Token]) -> Option<&str> {
    let [schema, dot, function, open, rest @ ..] = tokens else { return None };
    if !dot.is(".") || !open.is("(") || schema.name()? != "cron" {
        return None;
    }

    let arguments = arguments(rest);
    let position = match function.name()?.as_str() {
        "schedule" if arguments.len() == 2 => 0,
        "schedule" | "schedule_in_database" | "alter_job" => 1,
        _ => return None,
    };
    let value = arguments.into_iter().enumerate().find_map(|(at, argument)| match argument {
        [value] if at == position => Some(value),
        // The name is followed by `:=` or `=>`.
        [name, a, b, value] if name.is("schedule") && (a.is("=") || b.is("=")) => Some(value),
        _ => None,
    });
    Some(value?.content()?.0)
}

/// Splits what follows a call's opening parenthesis.
fn arguments(tokens: &[Token]) -> Vec<&[Token]> {
    let (mut found, mut start, mut depth) = (Vec::new(), 0, 0_usize);
    for (at, token) in tokens.iter().enumerate() {
        if depth == 0 && (token.is(",") || token.is(")")) {
            found.push(&tokens[start..at]);
            start = at + 1;
        }
        if token.is("(") || token.is("[") {
            depth += 1;
        } else if token.is(")") || token.is("]") {
            let Some(outer) = depth.checked_sub(1) else { break };
            depth = outer;
        }
    }
    found
}

fn is_accepted(schedule: &str) -> bool {
    let fields: Vec<&str> = schedule.split_whitespace().take(FIELDS.len()).collect();
    if let Some(name) = fields.first().and_then(|first| first.strip_prefix('@')) {
        return NAMES.split(' ').any(|known| known == name);
    }

    let lower = schedule.trim().to_ascii_lowercase();
    let seconds = lower.strip_suffix("seconds").or_else(|| lower.strip_suffix("second"));
    seconds.is_some_and(|count| matches!(count.trim().parse::<u32>(), Ok(1..=59)))
        || without_large_steps(schedule) == Some(fields.join(" "))
}

/// Returns an equal schedule without the steps that only older versions of `pg_cron` accept; `None`
/// if it has another fault.
pub(super) fn without_large_steps(schedule: &str) -> Option<String> {
    // `pg_cron` ignores further fields.
    let fields: Vec<&str> = schedule.split_whitespace().collect();
    let fields = fields.get(..FIELDS.len())?;
    // With a star in one of them, both the day and the weekday must match; without, either.
    let needs_star = fields[DAY] != "*" && fields[WEEKDAY] != "*";

    let mut equal = Vec::new();
    for (at, field) in fields.iter().copied().enumerate() {
        let high = FIELDS[at].1;
        let keeps_star = needs_star && [DAY, WEEKDAY].contains(&at);
        let convert = |range: &str| match first_and_step(range, at) {
            None => (at == DAY && field == "$").then(|| range.to_owned()),
            Some((_, step)) if step <= high => Some(range.to_owned()),
            Some(_) if keeps_star && range.starts_with('*') => Some(format!("*/{high}")),
            Some((first, _)) => Some(first.to_string()),
        };
        equal.push(field.split(',').map(convert).collect::<Option<Vec<_>>>()?.join(","));
    }
    Some(equal.join(" "))
}

/// Reads one item of a field's list. Like `pg_cron`, it ignores what follows, as in `1#2`.
fn first_and_step(range: &str, field: usize) -> Option<(u32, u32)> {
    let (low, high, names) = FIELDS[field];
    let value = |word: &str| {
        let mut named = names.split_whitespace().zip(low..);
        let number = named.find(|(name, _)| name.eq_ignore_ascii_case(word)).map(|(_, it)| it);
        number.or_else(|| word.parse().ok()).filter(|it| (low..=high).contains(it))
    };

    let (first, rest) = if let Some(rest) = range.strip_prefix('*') {
        (low, rest)
    } else {
        let (first, rest) = split_word(range);
        let Some((last, rest)) = rest.strip_prefix('-').map(split_word) else {
            return value(first).filter(|_| !rest.starts_with('/')).map(|only| (only, 1));
        };
        (value(last).and(value(first))?, rest)
    };
    let step: u32 = rest.strip_prefix('/').map_or("1", |step| split_word(step).0).parse().ok()?;
    (step > 0).then_some((first, step))
}

fn split_word(text: &str) -> (&str, &str) {
    text.split_at(text.find(|letter: char| !letter.is_ascii_alphanumeric()).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use ennead_database::lexer::statements;

    use super::*;

    #[test]
    fn schedules_are_judged_as_pg_cron_does() {
        let good = "*/59 0-23/2 1,31 JAN-dec 7|0 0 $ * *|@daily|59 Seconds|0 0 * * * ?|0 0 * * 1#2";
        for schedule in good.split('|') {
            assert!(is_accepted(schedule), "{schedule}");
        }
        let bad = "|* * * *|0 24 * * *|0 0 L * *|5/9 * * * *|*/0 * * * *|60 seconds|5 minutes|@a";
        for schedule in bad.split('|') {
            assert!(
                !is_accepted(schedule) && without_large_steps(schedule).is_none(),
                "{schedule}"
            );
        }
    }

    #[test]
    fn a_large_step_has_an_equal_schedule() {
        for (large, equal) in [
            ("0 3 */45 * *", "0 3 1 * *"),
            ("*/60 2-9/24,12 * * *", "0 2,12 * * *"),
            ("0 3 */45 * mon", "0 3 */31 * mon"),
        ] {
            assert!(!is_accepted(large) && is_accepted(equal), "{large}");
            assert_eq!(without_large_steps(large).unwrap(), equal);
        }
    }

    #[test]
    fn only_the_argument_with_the_schedule_is_judged() {
        let sql = "SELECT cron.schedule('a', format('%s', 1)), cron.schedule('job', 'b', $$x$$),
            cron.schedule(command => 'x', job_name => 'job', schedule => 'c'),
            cron.alter_job(1, schedule := 'd'), cron.alter_job(1, command := 'x'),
            cron.schedule('job', '0 ' || rest, 'x'), other.schedule('x', 'x')";
        assert_eq!(refused(&statements(sql)[0]), ["a", "b", "c", "d"]);
    }
}
