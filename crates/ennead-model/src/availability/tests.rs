use super::*;

type Periods<'a> = &'a [(i64, i64)];
const ALWAYS: Periods<'static> = &[(0, 9000)];

/// Returns a record of two addresses.
fn record(named: [Periods<'_>; 2], answers: [Periods<'_>; 2]) -> Record {
    let by_address = |periods: [Periods<'_>; 2]| -> ByAddress {
        let addresses = [1, 2].map(|last| Ipv4Addr::new(192, 0, 2, last));
        addresses.into_iter().zip(periods.map(|it| Spans(it.to_vec()))).collect()
    };
    let routes = [("shop".to_owned(), by_address(answers))].into();
    Record { named: by_address(named), routes, ..Record::default() }
}

/// Returns the start, the end and the lost seconds of each outage.
fn outages(record: &Record, from: i64) -> Vec<(i64, i64, i64)> {
    let outages = record.of_route("shop", from, 9000).unwrap().outages;
    outages.iter().map(|it| (it.from, it.until, it.lost_ms / 1000)).collect()
}

#[test]
fn time_in_which_nothing_ran_is_down() {
    let ran: Periods<'_> = &[(0, 1000), (1300, 9000)];
    let record = Record { writes: Spans(ran.to_vec()), ..record([ran; 2], [ran; 2]) };
    assert_eq!(outages(&record, 0), [(1000, 1300, 300)]);
    assert_eq!(outages(&record, 1200), [(1200, 1300, 100)], "a new month has only its part");
    assert_eq!(record.of_writes(0, 9000), record.of_route("shop", 0, 9000));
}

#[test]
fn the_answer_to_one_load_balancer_is_enough() {
    let mut one = record([ALWAYS; 2], [&[(0, 1000)]; 2]);
    assert_eq!(outages(&one, 0), [(1000, 9000, 8000)]);
    one.merge(&record([ALWAYS; 2], [&[(900, 9000)]; 2]));
    assert_eq!(outages(&one, 0), []);
}

#[test]
fn an_address_counts_only_while_it_is_named() {
    // From 5000 on, DNS does not answer.
    let record = record([&[(0, 5000)], &[(0, 1100)]], [ALWAYS, &[(0, 1000)]]);
    assert_eq!(outages(&record, 0), [(1000, 1100, 50)]);
    assert_eq!(outages(&record, 6000), []);
}

#[test]
fn time_before_the_first_answers_is_unknown() {
    let new = record([ALWAYS; 2], [&[(500, 9000)], &[(530, 9000)]]);
    assert_eq!(new.of_route("shop", 0, 9000), Some(History { from: 530, outages: Vec::new() }));
    assert_eq!(new.of_route("shop", 0, 400), None);
    assert_eq!(new.of_route("other", 0, 9000), None);
    assert_eq!(new.of_writes(0, 9000), None);
}

#[test]
fn a_named_address_that_never_answers_is_down() {
    assert_eq!(outages(&record([ALWAYS; 2], [ALWAYS, &[]]), 0), [(0, 9000, 4500)]);
}

#[test]
fn a_clock_that_is_set_back_counts_no_time_twice() {
    let mut spans = Spans::default();
    for (from, until) in [(50, 60), (60, 70), (90, 95), (10, 20), (65, 90), (40, 30)] {
        spans.add(from, until);
    }
    assert_eq!(spans.0, [(10, 20), (50, 95)]);
}
