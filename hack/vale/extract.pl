#!/usr/bin/env perl
# Writes the text that users read in each FILE to DIRECTORY/FILE.txt, on the same lines, so that Vale can check it.
#
#   hack/vale/extract.pl DIRECTORY FILE…
use strict;
use warnings;
use File::Basename qw(dirname);
use File::Path qw(make_path);

sub read_file {
    open my $file, '<', $_[0] or die "$_[0]: $!\n";
    local $/;
    return <$file> // '';
}

sub line_breaks { return $_[0] =~ tr/\n//cdr }

# String literals, up to the test module. A literal without a space is a name or a key.
sub rust_strings {
    my $source = shift =~ s/^#\[cfg\((?:all\()?test\b[^\n]*\n(?:#\[[^\n]*\n)*(?:pub\S* )?mod \w+ \{.*//msr;
    my $text = '';
    while ($source =~ m{\G(?: //[^\n]* | '(?:\\.|[^\\'])' | \bb?r(\#*)"(?<string>.*?)"\1 | "(?<string>(?:[^"\\]++|\\.)*+)" | \w+ | . )}gsxp) {
        my ($token, $string) = (${^MATCH}, $+{string} // '');
        $text .= $string =~ / / ? ($string =~ s/\\\n */\n/gr =~ s/\\[nt]/ /gr =~ s/\{[^{}\s]*\}/_/gr) . ' | ' : line_breaks($token);
    }
    return $text;
}

sub text_of {
    my ($path, $source) = @_;
    return rust_strings($source) if $path =~ /\.rs$/;
    # A chart's template: the alerts, the messages of policies and the notes. Its comments are for developers.
    return $source =~ s/(\{\{.*?\}\})/line_breaks($1)/gser =~ s/^ *(?:#|- name: ).*|\bvariables\.\w+//gmr if $path =~ m{/templates/};
    # An example, or a chart's values: the comments.
    return $source =~ s/^[^#\n]*#?//gmr;
}

my ($directory, @paths) = @ARGV;
my @exceptions = grep { /^[^#]/ } split /\n/, read_file(dirname($0) . '/exceptions.txt');
for my $path (@paths) {
    my $text = text_of($path, read_file($path)) =~ s/(`[^`|]*`)/'_' . line_breaks($1)/ger;
    for my $phrase (@exceptions) {
        my $pattern = join '\s+', map { quotemeta } split ' ', $phrase;
        $text =~ s/($pattern)/'_' . line_breaks($1)/ge;
    }
    next unless $text =~ /\w/;
    make_path(dirname("$directory/$path"));
    open my $file, '>', "$directory/$path.txt" or die "$directory/$path.txt: $!\n";
    print {$file} $text;
    close $file or die "$directory/$path.txt: $!\n";
}
