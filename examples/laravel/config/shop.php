<?php

return [
    'title' => 'Bookshop',
];
